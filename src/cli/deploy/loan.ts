// Lends the logins of `docker login` to the pulls of a Compose command, for as long as it runs. Nothing stores them.

import { randomUUID } from "node:crypto";
import { listSome, parseImage } from "../../base/index.js";
import { imageOf, mountsOf } from "../../docker/index.js";
import { type LentLogin, loanMs, registryFaultOf } from "../../model/index.js";
import type { Client } from "../client.js";
import type { CommandContext } from "../command.js";
import { CliError, hasCode, ignoreCliError } from "../errors.js";
import { warn } from "../io.js";
import { queryRegistry } from "../registry/digest.js";
import { implicitLogins } from "../registry/login.js";
import { type ProjectPlan, type ServiceOperation, serviceOperations } from "./decide/operations.js";
import type { DeployRequest } from "./request.js";

/** A new leader has the loan again after this time. */
const renewEveryMs = loanMs / 15;

export interface Loan {
  readonly stack: string;
  readonly logins: readonly LentLogin[];
}

/** Finds the user's logins for the plan's images, and says once which images cannot be pulled without them. */
export async function prepareLoan(plan: ProjectPlan, { flags }: DeployRequest, context: CommandContext): Promise<Loan> {
  const { client, io } = context;
  const services = flags.usesDockerLogin && !flags["with-registry-auth"] ? serviceOperations(plan) : [];
  const loginFor = implicitLogins(io);
  const changed = new Set(flags["resolve-image"] === "never" ? [] : services.filter(mayPull).flatMap(tagsOf));
  const found = await Promise.all(
    [...new Set(services.flatMap(tagsOf))].map(async (image) => {
      const auth = await loginFor(image);
      if (auth === undefined) return [];
      return [{ image, auth, isRequired: changed.has(image) && (await needsLogin(image, auth, client)) }];
    }),
  );
  const logins = found.flat();
  const required = logins.flatMap(({ image, isRequired }) => (isRequired ? image : []));
  if (required.length > 0) io.stderr.write(noteOf(required));
  return { stack: plan.name, logins };
}

export async function withLoan<T>({ stack, logins }: Loan, { client, io }: CommandContext, work: () => Promise<T>) {
  if (logins.length === 0) return work();
  const ID = randomUUID();
  const lend = (lent: readonly LentLogin[]) => {
    const Logins = lent.map(({ image, auth, isRequired }) => ({ Image: image, Auth: auth, Required: isRequired }));
    return client.post("/skep/v1/images/logins", { query: { stack }, body: { ID, Logins } });
  };
  try {
    await lend(logins);
  } catch (error) {
    // @compat 0.8
    if (!hasCode(error, "unknown-route")) throw error;
    if (logins.some(({ isRequired }) => isRequired))
      warn(["until every manager runs Skep 0.9, the nodes get your login only with --with-registry-auth"], io);
    return work();
  }
  const done = new AbortController();
  const renew = async (): Promise<void> => {
    for (;;) {
      await io.sleep(renewEveryMs, done.signal);
      if (done.signal.aborted) return;
      await lend(logins).catch(ignoreCliError);
    }
  };
  const renewing = renew().catch(() => undefined);
  try {
    return await work();
  } finally {
    done.abort();
    await renewing;
    await lend([]).catch(ignoreCliError);
  }
}

function mayPull({ action, present, spec, pullPolicy }: ServiceOperation): boolean {
  if (pullPolicy?.kind === "never") return false;
  if (present === undefined || imageOf(present.Spec) !== imageOf(spec)) return true;
  const { RunningTasks = 0, DesiredTasks = 0 } = present.ServiceStatus ?? {};
  return action !== "keep" && (RunningTasks < DesiredTasks || RunningTasks === 0);
}

/** The manager remembers the lookup of a tag, so that a second one costs no pull. */
function tagsOf({ spec }: ServiceOperation): readonly string[] {
  const mounted = mountsOf(spec).flatMap(({ Type, Source }) => (Type === "image" && Source ? Source : []));
  const images = [imageOf(spec), ...mounted].filter((image) => parseImage(image) !== undefined);
  return images.map((image) => image.replace(/(:[^/@]+)@.*/, "$1"));
}

/** A lookup without a login has what the nodes will have later. */
async function needsLogin(image: string, auth: string, client: Client): Promise<boolean> {
  const answer = await queryRegistry(image, undefined, client);
  if (!(answer instanceof CliError) || registryFaultOf(image, answer.message) === "silent") return false;
  return !((await queryRegistry(image, auth, client)) instanceof CliError);
}

function noteOf(images: readonly string[]): string {
  const registries = [...new Set(images.map((image) => parseImage(image)?.domain))];
  const commands = registries.map((registry) => `'skep registry login ${registry}'`).join(" and ");
  return `Using your Docker login for ${listSome(images, 3)}, without storing it. Other nodes need ${commands} for a later pull.\n`;
}
