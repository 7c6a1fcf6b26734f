// CPU priority for a process of a test.

/**
 * A prefix that runs a command with this nice value, whether the kernel schedules sessions or processes. It takes CPU
 * time from the whole machine, so list the test file in `longAlone` in vitest.config.ts.
 */
export function withNice(value: number): readonly string[] {
  return ["setsid", "sh", "-c", `echo ${value} > /proc/self/autogroup; exec nice -n ${value} "$@"`, "sh"];
}
