// Names the tasks that hold an admin socket.
import type { AdminSocket } from "../../../docker/index.js";
import { ok, type Verdict, warning } from "../finding.js";

/** Evaluates an admin socket. A socket that the label `skep.socket=admin` asks for is named, but is no fault. */
export function adminSocketVerdict({ Tasks, TaskCount, Sources, IsIntended, Remedy }: AdminSocket): Verdict {
  const names = Tasks.join(", ") + (TaskCount > Tasks.length ? ` and ${TaskCount - Tasks.length} more` : "");
  const message =
    `${names} ${TaskCount === 1 ? "has" : "have"} admin access to ` +
    `the swarm through the mounted socket ${Sources.join(" and ")}`;
  return IsIntended ? ok(`${message}, as intended by the label skep.socket`) : warning("admin-socket", message, Remedy);
}
