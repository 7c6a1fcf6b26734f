// Sends the user's `docker login` credentials to the leader, only for the image pulls of one Compose command. Nothing
// stores them, and a login leaves the user's machine only after its registry has refused an image.

import { randomUUID } from "node:crypto";
import { listSome, parseImage } from "../../base/index.ts";
import { imageOf, mountsOf, type ServiceSpec } from "../../docker/index.ts";
import type { LentLogin } from "../../model/index.ts";
import type { Client } from "../client.ts";
import type { CommandContext } from "../command.ts";
import { CliError, ignoreCliError } from "../errors.ts";
import { isRefusal, queryRegistry } from "../registry/digest.ts";
import { implicitLogins } from "../registry/login.ts";
import { type ProjectPlan, type ServiceOperation, serviceOperations } from "./decide/operations.ts";
import type { DeployRequest } from "./request.ts";

/** The loan is sent again this often, so that a newly elected leader has it for the tasks that it creates by itself. */
const renewEveryMs = 250;

/** The logins that the leader may use while the command runs, each for one image. */
export interface Loan {
  readonly stack: string;
  readonly logins: readonly LentLogin[];
}

export function prepareLoan(plan: ProjectPlan, { flags }: DeployRequest, context: CommandContext): Promise<Loan> {
  const lends = flags.usesDockerLogin && !flags["with-registry-auth"] && flags["resolve-image"] !== "never";
  const specs = (lends ? serviceOperations(plan) : []).filter(mayPull).map(({ spec }) => spec);
  return loanFor(plan.name, specs, context);
}

/** Finds the user's logins for the images that cannot be pulled without them, and names those images once. */
export async function loanFor(stack: string, specs: readonly ServiceSpec[], context: CommandContext): Promise<Loan> {
  const { client, io } = context;
  const loginFor = implicitLogins(io);
  const found = await Promise.all(
    [...new Set(specs.flatMap(tagsOf))].map(async (image) => {
      const auth = await loginFor(image);
      return auth !== undefined && (await needsLogin(image, auth, client)) ? { image, auth } : [];
    }),
  );
  const logins = found.flat();
  if (logins.length > 0) io.stderr.write(noteOf(logins.map(({ image }) => image)));
  return { stack, logins };
}

/** `work` must write through the context that it gets, so that a new leader has the loan before the write. */
export async function withLoan<Context extends CommandContext, T>(
  { stack, logins }: Loan,
  context: Context,
  work: (lending: Context) => Promise<T>,
): Promise<T> {
  if (logins.length === 0) return work(context);
  const { client, io } = context;
  const ID = randomUUID();
  const lend = (lent: readonly LentLogin[]) => {
    const Logins = lent.map(({ image, auth }) => ({ Image: image, Auth: auth }));
    return client.post("/skep/v1/images/logins", { query: { stack }, body: { ID, Logins } });
  };
  await lend(logins);
  const lendAgain = () => lend(logins).catch(ignoreCliError);
  const done = new AbortController();
  const renew = async (): Promise<void> => {
    for (;;) {
      await io.sleep(renewEveryMs, done.signal);
      if (done.signal.aborted) return;
      await lendAgain();
    }
  };
  const renewing = renew().catch(() => undefined);
  try {
    return await work({ ...context, client: client.beforeWrites(lendAgain) });
  } finally {
    done.abort();
    await renewing;
    await lend([]).catch(ignoreCliError);
  }
}

/** Any new task may start on a node that lacks the image. */
function mayPull({ action, goal, present, pullPolicy }: ServiceOperation): boolean {
  if (pullPolicy?.kind === "never") return false;
  const { RunningTasks = 0, DesiredTasks = 0 } = present?.ServiceStatus ?? {};
  return action !== "keep" || goal === "one-off" || RunningTasks < Math.max(DesiredTasks, 1);
}

/**
 * The spec's images, with `web:1@sha256:…` reduced to `web:1`. The manager caches the lookup of a tag, so asking about
 * it again does not count as another pull.
 */
function tagsOf(spec: ServiceSpec): readonly string[] {
  const mounted = mountsOf(spec).flatMap(({ Type, Source }) => (Type === "image" && Source ? Source : []));
  const images = [imageOf(spec), ...mounted].filter((image) => parseImage(image) !== undefined);
  return images.map((image) => image.replace(/(:[^/@]+)@.*/, "$1"));
}

/** Whether the registry refuses the image with only the logins that the swarm has, but serves it with the user's. */
async function needsLogin(image: string, auth: string, client: Client): Promise<boolean> {
  if (!isRefusal(image, await queryRegistry(image, undefined, client))) return false;
  return !((await queryRegistry(image, auth, client)) instanceof CliError);
}

function noteOf(images: readonly string[]): string {
  const registries = [...new Set(images.map((image) => parseImage(image)?.domain))];
  const commands = registries.map((registry) => `'skep registry login ${registry}'`).join(" and ");
  return `Using your Docker login for ${listSome(images, 3)}, without storing it. Other nodes need ${commands} for a later pull.\n`;
}
