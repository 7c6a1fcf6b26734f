# shellcheck shell=bash
# Named steps with a time limit, for .ci/run. Every step runs; `red` counts those that failed, and `red_steps` names them.
red=0
red_steps=
declare -A step_pids
step_logs=$(mktemp -d)
# Each step has its own process group, so a signal to the script does not reach it.
trap 'jobs -p | xargs -r kill; wait; rm -rf "$step_logs"' EXIT

# step NAME SECONDS COMMAND…
step() {
  run_step "$@" &
  wait $! || step_failed "$1"
}

# start_step NAME SECONDS COMMAND…: runs in the background, until `finish_step NAME` waits for it and prints its output.
start_step() {
  run_step "$@" >"$step_logs/$1" 2>&1 &
  step_pids[$1]=$!
}

finish_step() {
  wait "${step_pids[$1]}" || step_failed "$1"
  cat "$step_logs/$1"
}

run_step() {
  local name=$1 seconds=$2 from=$SECONDS status
  echo "== $name"
  trap 'kill $!; wait' TERM
  timeout --kill-after=20 "$seconds" "${@:3}" &
  wait $!
  status=$?
  echo "== $name: $([ $status -eq 0 ] && echo ok || echo "FAILED (exit $status)") in $((SECONDS - from)) s"
  return $status
}

step_failed() {
  red=$((red + 1)) red_steps+="FAILED: $1"$'\n'
}
