# shellcheck shell=bash
# Named steps with a time limit, for .ci/run. Every step runs; `red` counts those that failed, and `red_steps` names them.
red=0
red_steps=
priority=()
# Each step has its own process group, so a signal to the script does not reach it.
trap 'jobs -p | xargs -r kill; wait' EXIT

# step NAME SECONDS COMMAND…
step() {
  run_step "$@" &
  await_step "$1" $!
}

# await_step NAME PID, for a step that `run_step NAME SECONDS COMMAND… &` has started beside others
await_step() {
  wait "$2" || red=$((red + 1)) red_steps+="FAILED: $1"$'\n'
}

# Like run_step, but the step gets only the CPU time that others leave. Linux first divides that time between sessions,
# so the step needs a session of its own with a low weight.
run_idle_step() {
  local priority=(setsid chrt --idle 0 sh -c 'echo 19 2>/dev/null >/proc/self/autogroup; exec "$@"' -)
  run_step "$@"
}

run_step() {
  local name=$1 seconds=$2 from=$SECONDS status
  echo "== $name"
  # A signal right after its fork ends timeout, but not the command. That stays in timeout's process group.
  trap 'kill $!; wait; kill -- -$! 2>/dev/null' TERM
  "${priority[@]}" timeout --kill-after=20 "$seconds" "${@:3}" &
  wait $!
  status=$?
  echo "== $name: $([ $status -eq 0 ] && echo ok || echo "FAILED (exit $status)") in $((SECONDS - from)) s"
  return $status
}
