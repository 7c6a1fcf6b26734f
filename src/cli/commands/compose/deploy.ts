// Turns the command line of `up`, `create` or `run` into a request, reads its project, and deploys it.

import type { LoadOptions } from "../../../compose/index.ts";
import type { CommandContext } from "../../command.ts";
import { isShortMonitor } from "../../deploy/decide/monitor.ts";
import { type ProjectPlan } from "../../deploy/decide/operations.ts";
import { selectedKeys } from "../../deploy/decide/select.ts";
import { deployStack, makePlan, requireCheckedImages } from "../../deploy/deploy.ts";
import type { PlannedBuild } from "../../deploy/prepare/builds.ts";
import { describePlan } from "../../deploy/print.ts";
import { defaultsForPart } from "../../deploy/read/defaults.ts";
import { readForRelease } from "../../deploy/release.ts";
import type { DeployRequest } from "../../deploy/request.ts";
import { CliError } from "../../errors.ts";
import { asPreview } from "../../previews.ts";
import type { ComposeCall, upFlags } from "./flags.ts";
import { type ReadProject, readProject } from "./project.ts";

/** `overrides`: keys from flags. Resolves with undefined after a dry run, or if `--auto` skips the deploy. */
export async function deployProject(
  command: "up" | "create" | "run",
  call: ComposeCall<typeof upFlags>,
  overrides: NonNullable<LoadOptions["overrides"]>,
  prepare = async ({ stack }: ReadProject) => stack,
) {
  const { flags, args: targets, client } = call;
  const asked = requestOf(command, call);
  // A deploy of only some services keeps the stack's present defaults, Compose's or Swarm's. It reads only the env
  // files, secrets and configs of those services and their dependencies.
  const part = targets.length > 0 && {
    defaults: (name: string) => defaultsForPart(name, client),
    chooseInputs: ((services) => selectedKeys(asked, services) ?? []) satisfies LoadOptions["chooseInputs"],
  };
  // If the files cannot be read, the stack's history gets a failed release.
  const project = await readForRelease(
    asked,
    (onName) => readProject(call, { targets, overrides, onName, ...part }),
    call,
  );
  const request = {
    ...asked,
    prunes: flags["remove-orphans"] ?? project.isSet("COMPOSE_REMOVE_ORPHANS"),
    ignoresOrphans: project.isSet("COMPOSE_IGNORE_ORPHANS"),
  };
  // With `--expires`, the stack is deployed as a preview, which is deleted after that time.
  const file = asPreview(await prepare(project), flags.expires);
  if (request.isDryRun) {
    const { plan, builds } = await makePlan(file, request, call);
    await printDryRun(plan, builds, call);
    requireCheckedImages(plan);
    return undefined;
  }
  const done = await deployStack(file, request, call);
  if (done) requireCheckedImages(done.plan);
  return done && { ...done, project };
}

function requestOf(command: DeployRequest["command"], { flags, args, io }: ComposeCall<typeof upFlags>): DeployRequest {
  const isQuiet = flags.progress === "quiet";
  const monitorMs = flags["wait-monitor"] && flags["wait-monitor"] / 1e6;
  if (flags["rollback-on-failure"] && isShortMonitor(monitorMs))
    throw new CliError(
      "--rollback-on-failure needs a --wait-monitor of at least 5s, because it cannot roll back after the command has exited",
    );
  return {
    command,
    targets: args,
    flags: {
      ...flags,
      ...(flags.pull === "always" && { "resolve-image": "always" }),
      namesImages: true,
      usesDockerLogin: true,
      quiet: (flags.progress ?? io.env["COMPOSE_PROGRESS"]) === "quiet" || flags["quiet-build"],
    },
    file: flags.file?.[0],
    isDryRun: flags["dry-run"] === true,
    prunes: false,
    until: flags.wait || flags["rollback-on-failure"] ? "converged" : "started",
    monitorMs,
    timeoutMs: flags["wait-timeout"] ? flags["wait-timeout"] * 1000 : undefined,
    isQuiet,
  };
}

/** Fails as the command would. */
export async function printDryRun(
  plan: ProjectPlan,
  builds: readonly PlannedBuild[],
  context: CommandContext,
): Promise<void> {
  const { lines, isChange } = await describePlan(plan, builds, context);
  const [refusal] = plan.refusals;
  const end = isChange ? "Nothing was changed. Omit --dry-run to apply the changes." : "Nothing would change.";
  for (const line of refusal === undefined ? [...lines, end] : lines) context.io.stdout.write(`${line}\n`);
  if (refusal !== undefined) throw new CliError(refusal);
}
