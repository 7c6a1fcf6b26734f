// `skep compose down` and `rm`

import { makeRemovalPlan, removeFromProject } from "../../deploy/remove.js";
import type { RemovalRequest } from "../../deploy/request.js";
import { ignoreCliError } from "../../errors.js";
import { unlessSkipped } from "../../releases/auto.js";
import { printDryRun } from "./deploy.js";
import type { ComposeCall, downFlags, rmFlags } from "./flags.js";
import { untagBuilds } from "./images.js";
import { findProject } from "./project.js";
import { withStopTimeout } from "./timeout.js";

export async function down(given: ComposeCall<typeof downFlags>): Promise<void> {
  const call = withStopTimeout(given);
  const { flags, args, io } = call;
  const project = await findProject(call);
  const request: RemovalRequest = {
    command: "down",
    targets: args,
    prunes: flags["remove-orphans"] ?? project.isSet("COMPOSE_REMOVE_ORPHANS"),
    stops: true,
    deletesVolumes: flags.volumes === true,
    rmi: flags.rmi,
  };
  if (flags["dry-run"]) return printDryRun(await makeRemovalPlan(project, request, call), [], call);
  const removal = removeFromProject(project, request, { auto: flags.auto }, call);
  await unlessSkipped(
    removal.then(() => flags.rmi && untagBuilds(project, call).catch(ignoreCliError)),
    io,
  );
}

export async function rm(call: ComposeCall<typeof rmFlags>): Promise<void> {
  const { flags, args } = call;
  const project = await findProject(call);
  const request: RemovalRequest = {
    command: "rm",
    targets: args,
    prunes: false,
    stops: flags.stop === true,
    deletesVolumes: flags.volumes === true,
    rmi: undefined,
  };
  if (flags["dry-run"]) return printDryRun(await makeRemovalPlan(project, request, call), [], call);
  await removeFromProject(project, request, { asks: !flags.force }, call);
}
