// Warns when `skep stack deploy` takes over a stack from `docker stack deploy`, and would change a value only because
// the two CLIs parse the same file differently.
//
// The files are read again with the Docker CLI's quirks. A value is reported if the swarm has it exactly as that
// reading gives it.

import { encodeServiceSpec, type PortConfig, type ServiceSpec, stackImageLabel } from "../docker/index.ts";
import { toModelSpec } from "./check.ts";
import { convertStack, type Stack } from "./convert/stack.ts";
import type { Project, ReloadOptions } from "./load.ts";
import { ComposeError } from "./messages.ts";
import { allQuirks, type Quirk, quirkTexts } from "./quirks.ts";

export interface Takeover {
  /** One for each cause. They say which settings change, and never show their values. */
  readonly warnings: readonly string[];
  /** The variables that change, by the name of their service. */
  readonly variables: ReadonlyMap<string, ReadonlySet<string>>;
}

/** A service's settings as JSON, by the name that a warning uses, such as `variable TOKEN` or `mount /data`. */
type Values = ReadonlyMap<string, string>;
type ValuesByService = ReadonlyMap<string, Values>;

interface Change {
  readonly service: string;
  readonly name: string;
}

/** `present`: the specs of the deployed services, which the Docker CLI may have sent. They name their networks. */
export async function analyzeTakeover(
  project: Project,
  stack: Stack,
  present: readonly ServiceSpec[],
): Promise<Takeover> {
  const names = new Set(present.map(({ Name }) => Name));
  const readingOf = ({ services }: Stack): ValuesByService =>
    new Map(services.filter(({ name }) => names.has(name)).map(({ name, spec }) => [name, comparableValues(spec)]));
  // Parses the files again. A quirk is one habit of the Docker CLI, such as ignoring `.env`. Undefined: they are
  // invalid.
  const readWith = async (
    quirks: readonly Quirk[],
    how: Omit<ReloadOptions, "quirks">,
  ): Promise<ValuesByService | undefined> => {
    try {
      return readingOf(
        await convertStack(
          await project.reload({ ...how, quirks: new Set(quirks) }),
          stack.name,
          false,
          stack.defaults,
        ),
      );
    } catch (error) {
      if (error instanceof ComposeError) return undefined;
      throw error;
    }
  };
  const ours = readingOf(stack);
  const swarm: ValuesByService = new Map(present.map((spec) => [spec.Name ?? "", comparableValues(spec)]));
  const all = [...ours].flatMap(([service, values]) =>
    [...new Set([...values.keys(), ...(swarm.get(service)?.keys() ?? [])])].map((name) => ({ service, name })),
  );
  const changes = all.filter((change) => !haveSameValue(swarm, ours, change));
  if (changes.length === 0) return { warnings: [], variables: new Map() };
  // Writing out a range of ports takes most of the time, so it happens only where ports are compared with the swarm.
  const shortensRanges = changes.every(({ name }) => name !== "ports");
  // Keeps the changes whose deployed value is what the Docker CLI would send. The others are the user's own edits.
  const inheritedOf = async (open: readonly Change[], skipsOverride: boolean): Promise<readonly Change[]> => {
    const read = (quirks: readonly Quirk[]) => readWith(quirks, { shortensRanges, skipsOverride });
    // If the files need `.env`, the user of the Docker CLI has exported its variables.
    const dockerReading = (await read(allQuirks)) ?? (await read(allQuirks.filter((quirk) => quirk !== "dotenv")));
    return dockerReading ? open.filter((change) => haveSameValue(swarm, dockerReading, change)) : [];
  };
  const misread = new Set(await inheritedOf(changes, false));
  // The rest may come from an override file, which Skep loads automatically and the Docker CLI does not.
  const others = changes.filter((change) => !misread.has(change));
  const overridden = project.override !== undefined && others.length > 0 ? await inheritedOf(others, true) : [];
  const warnings = await findCauses([...misread], (quirks) =>
    readWith(quirks, { shortensRanges: true, skipsOverride: false }),
  );
  const unread = `does not read ${project.override} automatically. To keep the values, specify the main file with -c`;
  if (overridden.length > 0) warnings.push(takeoverWarning(overridden, unread));
  const inherited = [...misread, ...overridden];
  const variables = inherited.flatMap(({ service, name }) =>
    name.startsWith(variablePrefix) ? [{ service, name: name.slice(variablePrefix.length) }] : [],
  );
  return { warnings, variables: byService(variables) };
}

/** Tries one quirk at a time. The first quirk that changes a value is its cause. */
async function findCauses(
  changes: readonly Change[],
  readWith: (quirks: readonly Quirk[]) => Promise<ValuesByService | undefined>,
): Promise<string[]> {
  const warnings: string[] = [];
  const ours = changes.length > 0 ? await readWith([]) : undefined;
  let open = changes;
  for (const quirk of allQuirks) {
    const reading = open.length > 0 ? await readWith([quirk]) : undefined;
    if (reading === undefined || ours === undefined) continue;
    const caused = open.filter((change) => !haveSameValue(reading, ours, change));
    if (caused.length > 0) warnings.push(takeoverWarning(caused, quirkTexts[quirk]));
    open = open.filter((change) => haveSameValue(reading, ours, change));
  }
  return open.length > 0 ? [...warnings, takeoverWarning(open, "reads the files differently")] : warnings;
}

const haveSameValue = (one: ValuesByService, other: ValuesByService, { service, name }: Change): boolean =>
  one.get(service)?.get(name) === other.get(service)?.get(name);

function byService(changes: readonly Change[]): ReadonlyMap<string, ReadonlySet<string>> {
  const groups = new Map<string, Set<string>>();
  for (const { service, name } of changes) groups.set(service, (groups.get(service) ?? new Set()).add(name));
  return groups;
}

function takeoverWarning(changes: readonly Change[], cause: string): string {
  const listed = [...byService(changes)].map(([service, names]) => `${service} (${[...names].join(", ")})`);
  return `the deploy changes ${listed.join(", ")}, because 'docker stack deploy' ${cause}`;
}

const variablePrefix = "variable ";

/** The Compose keys of Docker's fields, where the two differ by more than case. */
const keysOfFields: Readonly<Record<string, string>> = {
  Args: "command",
  Command: "entrypoint",
  Dir: "working_dir",
  Hosts: "extra_hosts",
  DNSConfig: "dns",
  StopSignal: "stop_signal",
  StopGracePeriod: "stop_grace_period",
  CapabilityAdd: "cap_add",
  CapabilityDrop: "cap_drop",
  ShmSize: "shm_size",
  SecurityOpt: "security_opt",
  PidMode: "pid",
  IpcMode: "ipc",
  LogDriver: "logging",
  UpdateConfig: "update_config",
  RollbackConfig: "rollback_config",
};

function portText({
  Name = "",
  HostIP = "",
  PublishedPort = 0,
  TargetPort,
  Protocol,
  PublishMode,
}: PortConfig): string {
  return `${Name} ${HostIP}:${PublishedPort}:${TargetPort}/${Protocol || "tcp"} ${PublishMode || "ingress"}`;
}

type Entry = readonly [name: string, value: unknown];

/** Flattens a spec. It skips details such as network aliases, and compares the image as named, without its digest. */
function comparableValues(given: ServiceSpec): Values {
  const model = toModelSpec({ ...given, EndpointSpec: {} });
  const { Labels, TaskTemplate, Mode, UpdateConfig, RollbackConfig } = encodeServiceSpec(model);
  const { ContainerSpec, RestartPolicy, Placement, Networks, Resources, LogDriver } = TaskTemplate;
  const { Image: _, Env, Labels: own, Mounts, Secrets, Configs, HostAccess, Privileges, ...rest } = ContainerSpec ?? {};
  const { [stackImageLabel]: image, ...labels } = Labels ?? {};
  const fields = { ...rest, ...HostAccess, Resources, LogDriver, UpdateConfig, RollbackConfig };
  const entries: readonly Entry[] = [
    ["image", image],
    ...(Env ?? []).map((line): Entry => [variablePrefix + line.split("=", 1)[0], line]),
    ...Object.entries(own ?? {}).map(([key, value]): Entry => [`label ${key}`, value]),
    ...Object.entries(labels).map(([key, value]): Entry => [`deploy label ${key}`, value]),
    ...(Mounts ?? []).map(
      (mount): Entry => [`mount ${mount.Target}`, { ...mount, BindOptions: undefined, Consistency: undefined }],
    ),
    ...(Secrets ?? []).map(({ File, SecretName }): Entry => [`secret ${File?.Name}`, [SecretName, File]]),
    ...(Configs ?? []).map(({ File, ConfigName }): Entry => [`config ${File?.Name}`, [ConfigName, File]]),
    ["ports", given.EndpointSpec?.Ports?.map(portText).sort().join() || undefined],
    ["networks", Networks?.map(({ Target }) => Target)],
    ["no-new-privileges", Privileges?.NoNewPrivileges],
    ["restart", { Condition: "any", MaxAttempts: 0, ...RestartPolicy }],
    ["placement", [Placement?.Constraints, Placement?.Preferences, Placement?.MaxReplicas]],
    ["replicas", Mode],
    ...Object.entries(fields).map(([field, value]): Entry => [keysOfFields[field] ?? field.toLowerCase(), value]),
  ];
  const texts = entries.map(([name, value]) => [name, JSON.stringify(value ?? {})] as const);
  return new Map(texts.filter(([, text]) => text !== "{}"));
}
