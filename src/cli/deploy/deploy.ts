// A deploy from start to end: read the swarm, prepare, decide and apply. `stack deploy`, `stack plan`, and `up`,
// `create` and `run` of `skep compose` differ only in their request. Start here, and at remove.ts for removals.

import { listSome } from "../../base/index.ts";
import { projectPathsMax, recordExcess } from "../../model/index.ts";
import type { CommandContext } from "../command.ts";
import { CliError } from "../errors.ts";
import { warn } from "../io.ts";
import { allInOrder } from "../parallel.ts";
import { unlessSkipped } from "../releases/auto.ts";
import type { StackLock } from "../releases/lock.ts";
import { type Applied, applyPlan, untilSurplusStops } from "./apply/apply.ts";
import { uncheckedImagesError } from "./decide/images.ts";
import { withResolvableLinks } from "./decide/links.ts";
import { missingNetworks } from "./decide/networks.ts";
import { type Findings, type ProjectPlan, serviceOperations } from "./decide/operations.ts";
import { planDeploy } from "./decide/plan.ts";
import { preflight } from "./decide/preflight.ts";
import { select } from "./decide/select.ts";
import { type Loan, prepareLoan, withLoan } from "./loan.ts";
import { type PlannedBuild } from "./prepare/builds.ts";
import { withUsableHooks } from "./prepare/hooks.ts";
import { withInterfaceNames } from "./prepare/interfaces.ts";
import { servicesInConflict } from "./prepare/mounts/replaced.ts";
import { readTags } from "./prepare/moved-tags.ts";
import { prepareImages, prepareServices } from "./prepare/prepare.ts";
import { confirmNewDefaults, Questions } from "./prepare/questions.ts";
import { refuseUnseen } from "./prepare/unseen.ts";
import type { ReadStack } from "./read/files.ts";
import { readSnapshot } from "./read/snapshot.ts";
import { asRelease } from "./release.ts";
import { type DeployRequest, isCompose } from "./request.ts";

/** Resolves with undefined if `--auto` skips the deploy. */
export async function deployStack(
  file: ReadStack,
  request: DeployRequest,
  context: CommandContext,
): Promise<{ readonly plan: ProjectPlan; readonly applied: Applied; readonly loan: Loan } | undefined> {
  // The user's registry logins that the leader may use for the pulls of this command, without storing them.
  let loan: Loan = { stack: file.name, logins: [] };
  const phases = {
    async plan(): Promise<ProjectPlan> {
      const { plan } = await makePlan(file, request, context);
      accept(plan, context);
      if (file.defaults === "compose") await confirmNewDefaults(plan, request, context.io);
      loan = await prepareLoan(plan, request, context);
      return plan;
    },
    apply: (
      plan: ProjectPlan,
      locked: CommandContext,
      { lost, answer }: StackLock,
      beforeResult: () => Promise<void>,
    ) =>
      withLoan(loan, locked, (lending) =>
        applyPlan(plan, lending, { ...request, ownService: answer.ClientService, beforeResult }, lost),
      ),
  };
  const done = await unlessSkipped(asRelease(file, request, phases, context), context.io);
  // Compose commands also wait until the containers of orphans, surplus replicas and stopped services are gone.
  if (done && request.command !== "stack deploy") await untilSurplusStops(done.plan, context);
  if (done) await requireDeliveredFiles(done.plan, request, context);
  return done && { ...done, loan };
}

/** Only a node can tell that it has kept its own version of a file, and only once a task has started there. */
async function requireDeliveredFiles(plan: ProjectPlan, request: DeployRequest, { client }: CommandContext) {
  const { command, until, flags } = request;
  // Nothing is checked for a one-off task, a deploy that does not wait for its tasks, or flags that accept old files.
  if (command === "run" || until === "submitted" || flags["skip-unsent"] || flags["no-recreate"]) return;
  const specs = serviceOperations(plan).flatMap(({ role, spec }) => (role === "deploy" ? spec : []));
  const names = await servicesInConflict(specs, client);
  if (names.length === 0) return;
  throw new CliError(
    `${listSome(names, 10)} did not get all project files, because some have also changed on a node: see 'skep system status'.\n` +
      "To take the project's version, add --replace-changed PATH. To keep the node's, commit it, or add --skip-unsent",
  );
}

/** The plan of a deploy, with the builds that a dry run has left out. A refusal that ends a step is thrown. */
export async function makePlan(
  given: ReadStack,
  request: DeployRequest,
  context: CommandContext,
): Promise<{ readonly plan: ProjectPlan; readonly builds: readonly PlannedBuild[] }> {
  const [first, tags] = await allInOrder([
    readSnapshot(given, request, context),
    isCompose(request) ? readTags(given.name, context) : Promise.resolve([]),
  ]);
  const linked = withResolvableLinks(given, first);
  warn([...linked.warnings, ...unrecordedPathWarnings(given), ...unrecordedFileWarnings(given)], context.io);
  const file = await withInterfaceNames(await withUsableHooks(linked.file, first, context), first, context);
  const selected = select(file, request, first.members);
  const external = missingNetworks(selected.stack, first.networks).find(({ request }) => !request);
  // An external network that seems to be missing may only be hidden from this user, which needs another message.
  if (external) await refuseUnseen({ ...external, kind: "network" }, file.name, context.client);
  accept(preflight(selected, request, first), context);
  const questions = new Questions(selected.stack, request, first, context.io);
  await questions.confirmKeys();
  const { stack, builds } = await prepareImages(selected, request, { ...first, tags }, context);
  // A build may take minutes, and a change by hand does not wait for the lock.
  const hasBuilt = builds.length > 0 && !request.isDryRun;
  const snapshot = hasBuilt ? await readSnapshot(file, request, context) : first;
  const selection = hasBuilt ? select(file, request, snapshot.members) : selected;
  const prepared = await questions.confirmFiles((answered, io) =>
    prepareServices(stack, selection, answered, snapshot, { ...context, io }),
  );
  return { plan: planDeploy(selection, request, snapshot, prepared, questions.answers), builds };
}

/** Fails if a service may still run an old image. It comes last, so that an outage of the registry holds back no change. */
export function requireCheckedImages(plan: ProjectPlan): void {
  const doubt = uncheckedImagesError(serviceOperations(plan));
  if (doubt !== undefined) throw new CliError(doubt);
}

/** Prints the warnings, and throws the first refusal. */
function accept({ warnings, refusals: [refusal] }: Findings, { io }: CommandContext): void {
  warn(warnings, io);
  if (refusal !== undefined) throw new CliError(refusal);
}

function unrecordedPathWarnings({ projectPaths, writtenPaths, linkedPaths }: ReadStack): readonly string[] {
  const count = Math.max(projectPaths.size, writtenPaths.size, linkedPaths.flat().length);
  if (count <= projectPathsMax) return [];
  return [
    `the file mounts ${count} paths, and a project's record holds ${projectPathsMax}, so services that share a directory tree may start on different nodes, and a rollback may not restore all project files. Mount their parent directories instead, or use placement constraints`,
  ];
}

function unrecordedFileWarnings({ outline: { services, volumes, externalObjects } }: ReadStack): readonly string[] {
  const dependencies = [...services.values()].flatMap((each) => [
    ...each.dependencies,
    ...each.awaits,
    ...each.restartsWith,
  ]);
  const excess = recordExcess({
    dependencies: dependencies.length,
    volumes: volumes.length,
    externalObjects: externalObjects.length,
  });
  if (excess === undefined) return [];
  return [
    `the file has ${excess}, which a project's record cannot hold, so commands without the file know neither its order of starts nor its volumes. Split the project`,
  ];
}
