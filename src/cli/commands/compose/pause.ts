// `skep compose pause`

import { pausedError } from "../../../model/index.ts";
import { chooseMembers, keyOf } from "../../deploy/decide/keys.ts";
import { findMembers } from "../../deploy/read/members.ts";
import { CliError } from "../../errors.ts";
import { isRunning, listContainers } from "./containers.ts";
import type { ComposeCall } from "./flags.ts";
import { byName, findProject } from "./project.ts";
import { setPaused } from "./state.ts";

/** As in Compose, a second pause fails: whoever made the first may end it at any time. */
export async function pause(call: ComposeCall): Promise<void> {
  const project = await findProject(call);
  const [members, containers] = await Promise.all([
    findMembers(project.name, call.client),
    listContainers(project, [], call.client),
  ]);
  const keys = chooseMembers(project, members, call.args).map(({ Spec }) => keyOf(Spec));
  const paused = containers.find(
    ({ key, task }) => keys.includes(key) && isRunning(task) && task.Status.Err === pausedError,
  );
  if (paused) throw new CliError(`container ${paused.name} is already paused`);
  if (keys.length > 0) await setPaused("pause", byName(project, call, keys));
}
