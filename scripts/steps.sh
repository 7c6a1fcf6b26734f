# shellcheck shell=bash
# Named steps with a time limit, for .ci/run and scripts/test-long.sh. Every step runs; `red` counts those that failed,
# and `red_steps` names them.
red=0
red_steps=

# on_engine VERSION NAME SECONDS FILE…
on_engine() {
  step "$2 on Docker Engine $1" "$3" env SKEP_REAL_HOSTS=required "SKEP_ENGINE=$1" \
    npx vitest run --project e2e --project long --reporter=default --reporter=json \
    --outputFile=".cache/tests/engine-$1.again" "${@:4}"
}

# step NAME SECONDS COMMAND…
step() {
  local name=$1 seconds=$2 from=$SECONDS status
  shift 2
  echo "== $name"
  timeout --kill-after=20 "$seconds" "$@"
  status=$?
  echo "== $name: $([ $status -eq 0 ] && echo ok || echo "FAILED (exit $status)") in $((SECONDS - from)) s"
  [ $status -eq 0 ] || red=$((red + 1)) red_steps+="FAILED: $name"$'\n'
}
