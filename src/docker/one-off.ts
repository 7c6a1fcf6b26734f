// The JSON of `service run`.

/** The response of POST /skep/v1/runs/{id}/renew. */
export interface RunStatus {
  /** `ready`: the command starts when its client attaches. `blocked`: no node can take it now. */
  readonly State: "waiting" | "blocked" | "ready" | "running" | "exited" | "failed";
  /** Why the command waits, or did not run to its end. */
  readonly Message?: string;
  /** Only in the state `exited`. */
  readonly ExitCode?: number;
  /** Only in the state `exited`: the paths of anonymous volumes at which the service did not get the command's writes. */
  readonly Discarded?: readonly string[];
}
