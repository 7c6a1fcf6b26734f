// Keeps the daemon's raised priority from the programs that it starts.

/**
 * Lines of `sh`. The shell gets the usual OOM score. It leaves a cgroup with a raised share of the processor, such as
 * that of the daemon's unit.
 */
export const usualPriorityScript = `{ echo 0 >/proc/self/oom_score_adj; } 2>/dev/null
while IFS=: read -r _ controllers group; do
  case ,$controllers, in
    ,,) top=/sys/fs/cgroup file=cpu.weight usual=100 ;;
    *,cpu,*) top=/sys/fs/cgroup/cpu file=cpu.shares usual=1024 ;;
    *) continue ;;
  esac
  { read -r share <"$top$group/$file" && [ "$share" -gt $usual ] && echo $$ >$top/cgroup.procs; } 2>/dev/null
done </proc/self/cgroup`;

/** The words before a command that undo a raised `niceness`. */
export function usualNiceness(niceness: number): string[] {
  return niceness < 0 ? ["nice", "-n", String(-niceness)] : [];
}
