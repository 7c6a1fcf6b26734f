// Finds the registries that need a login, and takes it from the user. Docker's API shows none of the logins that it has.

import { authConfigOf, encodeAuthConfig, listSome, mapAtMost, parseImage, registryServer } from "../../base/index.ts";
import { type Client, segment } from "../../cli/client.ts";
import { DaemonError } from "../../cli/errors.ts";
import type { Io } from "../../cli/io.ts";
import { registryAuth } from "../../cli/registry/login.ts";
import { withRepeatedNotice } from "../../cli/slow-notice.ts";
import type { AuthConfig, RegistryLogin } from "../../docker/index.ts";
import { explain } from "./objects.ts";
import type { MigrationIssue, MigrationPlan } from "./plan.ts";
import { shown } from "./plan-text.ts";

/** By registry. Secret: they stay in memory until `storeLogins`. */
export type Logins = ReadonlyMap<string, AuthConfig>;

export interface LoginOptions {
  /** The engine that asks the registries. */
  readonly engine: Client;
  /** Skep's manager, if it runs already. Its logins count. */
  readonly skep?: Client | undefined;
  /** May ask on the terminal. */
  readonly asks?: boolean | undefined;
  /** The registries of `--no-login`. */
  readonly without: readonly string[];
}

interface Repository {
  readonly domain: string;
  /** With the domain. */
  readonly name: string;
  readonly image: string;
  /** Docker once got its digest from the registry. */
  readonly isPinned: boolean;
  readonly groups: readonly string[];
}

/** `missing`: the lookup failed for a reason other than authorization. `silent`: the registry timed out. */
type Access = "granted" | "denied" | "missing" | "silent";

/** The timeout for a registry request in `move check`. */
const answerMaxMs = 20_000;
const triesMax = 3;

export async function findLogins(
  plan: MigrationPlan,
  options: LoginOptions,
  io: Io,
): Promise<{ readonly logins: Logins; readonly findings: readonly MigrationIssue[] }> {
  const stored = (await options.skep?.get<readonly RegistryLogin[]>("/skep/v1/registries")) ?? [];
  const open = repositoriesOf(plan).filter(
    ({ name, domain }) =>
      !options.without.includes(domain) && !stored.some(({ Registry }) => `${name}/`.startsWith(`${Registry}/`)),
  );
  const asking = mapAtMost([...Map.groupBy(open, ({ domain }) => domain)], 8, async ([domain, all]) => ({
    domain,
    answers: await askRegistry(all, undefined, options.engine, io),
  }));
  const registries = await withRepeatedNotice("checking access to the images in their registries", asking, io);
  const logins = new Map<string, AuthConfig>();
  const findings: MigrationIssue[] = [];
  for (const { domain, answers } of registries) {
    const having = (...kinds: readonly Access[]) =>
      answers.flatMap(({ access, repository }) => (kinds.includes(access) ? repository : []));
    const { login, denied } = await chooseLogin(domain, having("denied"), options, io);
    if (login) logins.set(domain, login);
    findings.push(...findingsFor(domain, denied, having("missing", "silent")));
  }
  return { logins, findings };
}

/** Stores the logins in the swarm. The engine has verified each login already. */
export async function storeLogins(logins: Logins, skep: Client): Promise<void> {
  for (const [Registry, { username, password, identitytoken }] of logins) {
    const body = {
      Registry,
      Username: identitytoken ? "<token>" : username,
      Password: identitytoken ?? password,
      NoVerify: true,
    };
    await skep.post("/skep/v1/registries/login", { body }).catch(explain("registry", Registry));
  }
}

/** The repositories to check. Docker Hub's official images are public, and asking would use up the pull limit. */
function repositoriesOf({ services, groups }: MigrationPlan): readonly Repository[] {
  const groupOf = new Map(groups.flatMap(({ name, serviceIds }) => serviceIds.map((id) => [id, name])));
  const uses = services.flatMap(({ id, spec }) => {
    const image = spec.TaskTemplate.ContainerSpec?.Image ?? "";
    const reference = parseImage(image);
    if (!reference || (reference.domain === "docker.io" && reference.path.startsWith("library/"))) return [];
    const { domain, path, digest } = reference;
    return { domain, name: `${domain}/${path}`, image, isPinned: Boolean(digest), group: groupOf.get(id) ?? "" };
  });
  return [...Map.groupBy(uses, ({ name }) => name).values()].flatMap((all) => {
    const use = all.find(({ isPinned }) => isPinned) ?? all[0];
    return use ? { ...use, groups: all.map(({ group }) => group) } : [];
  });
}

/** Checks the access to repositories. A registry that stays silent is not asked about its other repositories. */
async function askRegistry(repositories: readonly Repository[], login: AuthConfig | undefined, engine: Client, io: Io) {
  let isSilent = false;
  return mapAtMost(repositories, 4, async (repository) => {
    const access: Access = isSilent ? "silent" : await accessTo(repository, login, engine, io);
    isSilent ||= access === "silent";
    return { repository, access };
  });
}

async function accessTo({ image }: Repository, login: AuthConfig | undefined, engine: Client, io: Io): Promise<Access> {
  const stop = new AbortController();
  io.sleep(answerMaxMs, stop.signal).then(
    () => stop.abort(),
    () => undefined,
  );
  const headers = login ? { "X-Registry-Auth": encodeAuthConfig(login) } : {};
  try {
    await engine.get(`/distribution/${image.split("/").map(segment).join("/")}/json`, { headers, signal: stop.signal });
    return "granted";
  } catch (error) {
    if (stop.signal.aborted) return "silent";
    if (!(error instanceof DaemonError)) throw error;
    // Engines pass on some refusals of a registry with status 500.
    const isDenied =
      [401, 403].includes(error.status) || /no basic auth credentials|unauthorized|denied/i.test(error.message);
    return isDenied ? "denied" : "missing";
  } finally {
    stop.abort();
  }
}

/** Tries the user's `docker login`, then asks. `denied`: the repositories that the login does not open. */
async function chooseLogin(
  domain: string,
  closed: readonly Repository[],
  { engine, asks }: LoginOptions,
  io: Io,
): Promise<{ readonly login?: AuthConfig; readonly denied: readonly Repository[] }> {
  let best: Awaited<ReturnType<typeof chooseLogin>> = { denied: closed };
  const attempt = async (login: AuthConfig | undefined): Promise<void> => {
    if (!login?.password && !login?.identitytoken) return;
    const answers = await withRepeatedNotice(
      `logging in to ${shown(domain)}`,
      askRegistry(closed, login, engine, io),
      io,
    );
    const denied = answers.flatMap(({ access, repository }) =>
      access === "denied" || access === "silent" ? repository : [],
    );
    if (denied.length < best.denied.length) best = { login, denied };
  };
  const header = closed[0] && (await registryAuth(closed[0].name, io));
  if (header) await attempt(JSON.parse(Buffer.from(header, "base64url").toString()) as AuthConfig);
  for (let tries = 0; asks && io.stdin.isTerminal && tries < triesMax && best.denied.some(needsLogin); tries++) {
    io.stderr.write(
      `${shown(
        listSome(
          best.denied.map(({ name }) => name),
          3,
        ),
      )} needs a login.\nUsername for ${shown(domain)}: `,
    );
    const username = (await io.stdin.readLine()).trim();
    if (username === "") break;
    await attempt(authConfigOf({ username, secret: await io.stdin.readSecret("Password: ") }, registryServer(domain)));
  }
  return best;
}

/** Whether a denial means that a login is missing. */
function needsLogin({ domain, isPinned }: Repository): boolean {
  // Docker Hub also denies a name that it does not have, such as that of an image that was built on the nodes.
  return isPinned || domain !== "docker.io";
}

function findingsFor(
  domain: string,
  denied: readonly Repository[],
  missing: readonly Repository[],
): readonly MigrationIssue[] {
  const blocked = denied.filter(needsLogin);
  // Images that no login would help with, such as those built on the nodes. They cause only a note.
  const local = [...missing, ...denied.filter((repository) => !needsLogin(repository))];
  const names = (repositories: readonly Repository[]) =>
    listSome(
      repositories.map(({ name }) => name),
      5,
    );
  // A group is the services that migrate together. If only one needs the login, the finding names that group.
  const [group, ...others] = new Set(blocked.flatMap(({ groups }) => groups));
  const remedy = `run docker login ${domain}, or pass --no-login ${domain}`;
  return [
    ...(local.length > 0
      ? [
          {
            level: "differs",
            text: `${names(local)} cannot be pulled now, so it can only run on nodes that already have it`,
          } as const,
        ]
      : []),
    ...(group === undefined
      ? []
      : [
          {
            level: "blocks",
            text: `${names(blocked)} needs a login: ${remedy}`,
            ...(others.length === 0 && { group }),
          } as const,
        ]),
  ];
}
