// Starts the programs that run for long. They end with the daemon, and do not inherit its raised priority.

import { type ChildProcess, type IOType, type SpawnOptions, spawn } from "node:child_process";
import { getPriority } from "node:os";
import type { Duplex } from "node:stream";

/** Takes the usual OOM score, and leaves a cgroup with a raised share of the processor, such as the daemon's unit. */
const usualPriority = `{ echo 0 >/proc/self/oom_score_adj; } 2>/dev/null
while IFS=: read -r _ controllers group; do
  case ,$controllers, in
    ,,) top=/sys/fs/cgroup file=cpu.weight usual=100 ;;
    *,cpu,*) top=/sys/fs/cgroup/cpu file=cpu.shares usual=1024 ;;
    *) continue ;;
  esac
  { read -r share <"$top$group/$file" && [ "$share" -gt $usual ] && echo $$ >$top/cgroup.procs; } 2>/dev/null
done </proc/self/cgroup`;

/**
 * Kills the process group when file descriptor 4 closes. A background shell waits for that, and is itself killed
 * (`kill $!`) if the program ends first. The program gets the usual umask.
 */
const killWithDaemon = `{ read -r _ <&4; kill -KILL 0; } >/dev/null 2>&1 3>&- &
umask 022
"$@" 4<&-
code=$?
kill $!
wait $! 2>/dev/null
exit $code`;

interface SupervisedOptions extends Pick<SpawnOptions, "cwd" | "env"> {
  /** File descriptor 4 is a pipe that closes when the daemon dies, even by SIGKILL. */
  readonly stdio: [IOType, IOType, IOType, IOType, "pipe", ...IOType[]];
  /** A script that watches that pipe and gets the words, for a program that needs more than a kill. */
  readonly supervisor?: string;
}

/** Starts a program in a process group of its own. */
export function startSupervised(words: readonly string[], options: SupervisedOptions): ChildProcess {
  const [program = "", ...args] = withUsualPriority(words, options.supervisor ?? killWithDaemon);
  const child = spawn(program, args, { ...options, detached: true });
  if (child.pid !== undefined) (child.stdio[4] as Duplex).on("error", () => undefined).resume();
  return child;
}

/** Kills a supervised program and all that it has started. */
export function killGroup({ pid }: ChildProcess): void {
  try {
    if (pid !== undefined) process.kill(-pid, "SIGKILL");
  } catch {
    // The group has ended.
  }
}

/** Wraps a command, so that it runs with the usual niceness, OOM score and share of the processor. */
export function withUsualPriority(words: readonly string[], script = 'exec "$@"'): string[] {
  const nice = getPriority() < 0 ? ["nice", "-n", String(-getPriority())] : [];
  return [...nice, "sh", "-c", `${usualPriority}\n${script}`, "sh", ...words];
}
