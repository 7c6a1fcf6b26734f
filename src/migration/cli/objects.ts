// Creates the networks, configs and secrets of a plan in Skep. A second run creates only what is missing.

import { mapAtMost } from "../../base/index.ts";
import { type Client, segment } from "../../cli/client.ts";
import { CliError, DaemonError } from "../../cli/errors.ts";
import type { Io } from "../../cli/io.ts";
import type { Network, Payload, PayloadKind, Rotation } from "../../docker/index.ts";
import type { MigrationHosts } from "./hosts.ts";
import type { MigrationPlan, PlannedNetwork, SkepIds } from "./plan.ts";
import { shown } from "./plan-text.ts";
import { readSecrets } from "./secret-reader.ts";

interface Options {
  /** The cluster may have had objects before, so an equal name does not prove an earlier run. */
  readonly isCopy?: boolean;
  /** Runs `read`, which needs Docker to start a task. */
  readonly withTask?: (read: () => Promise<void>) => Promise<void>;
}

export async function createObjects(
  plan: MigrationPlan,
  hosts: MigrationHosts,
  skep: Client,
  nodeIds: SkepIds,
  io: Io,
  { isCopy = false, withTask }: Options = {},
): Promise<SkepIds> {
  const ids = new Map(nodeIds);
  const configs = await Payloads.open("config", skep, ids, isCopy);
  const secrets = await Payloads.open("secret", skep, ids, isCopy);
  const missing = secrets.toCopy(plan.secrets);
  const read = () =>
    readSecrets(missing, plan, hosts, io, (secret, value) => secrets.put(secret, value.toString("base64")));
  await (withTask && missing.length > 0 ? withTask(read) : read());
  await mapAtMost(configs.toCopy(plan.configs), 8, (config) => configs.put(config, config.Spec.Data ?? ""));
  await createNetworks(plan.networks, skep, ids);
  return ids;
}

/** Copies either the secrets or the configs, and records Skep's ID for each of Docker's in `ids`. */
class Payloads {
  readonly #kind: PayloadKind;
  readonly #skep: Client;
  readonly #ids: Map<string, string>;
  readonly #isCopy: boolean;
  #present: ReadonlyMap<string | undefined, Payload> = new Map();

  private constructor(kind: PayloadKind, skep: Client, ids: Map<string, string>, isCopy: boolean) {
    this.#kind = kind;
    this.#skep = skep;
    this.#ids = ids;
    this.#isCopy = isCopy;
  }

  static async open(kind: PayloadKind, skep: Client, ids: Map<string, string>, isCopy: boolean): Promise<Payloads> {
    const payloads = new Payloads(kind, skep, ids, isCopy);
    payloads.#present = new Map(
      (await skep.get<readonly Payload[]>(`/${kind}s`)).map((each) => [each.Spec.Name, each]),
    );
    return payloads;
  }

  /** The payloads that Skep lacks, or that Docker created again since. Docker never changes a value. */
  toCopy(payloads: readonly Payload[]): readonly Payload[] {
    return payloads.filter(({ ID, Spec, CreatedAt }) => {
      const present = this.#present.get(Spec.Name);
      if (present === undefined) return true;
      this.#ids.set(ID, present.ID);
      if (this.#isCopy) return true;
      return Date.parse(present.CreatedAt) < Date.parse(CreatedAt);
    });
  }

  async put({ ID, Spec }: Payload, Data: string): Promise<void> {
    const kind = this.#kind;
    const name = Spec.Name ?? "";
    const body = { ...Spec, Data };
    const answer = this.#present.has(name)
      ? this.#rotate(name, body)
      : this.#skep.post<{ ID: string }>(`/${kind}s/create`, { body });
    this.#ids.set(ID, (await answer.catch(explain(kind, name))).ID);
  }

  async #rotate(name: string, spec: object): Promise<Rotation> {
    const path = `/skep/v1/${this.#kind}s/${segment(name)}/rotate`;
    // A copy never overwrites what the cluster has. The dry run only tells whether the content is the same.
    const query = this.#isCopy ? { dryRun: true } : {};
    const rotation = await this.#skep.post<Rotation>(path, { query, body: { Templating: {}, ...spec } });
    if (!this.#isCopy || !rotation.Changed) return rotation;
    throw new CliError(
      `Skep already has a ${this.#kind} ${shown(name)} with different content: ` +
        "remove it in Skep, or rename the one in Docker",
    );
  }
}

async function createNetworks(
  networks: readonly PlannedNetwork[],
  skep: Client,
  ids: Map<string, string>,
): Promise<void> {
  const dockerIds = new Set(networks.map(({ id }) => id));
  const listed = (await skep.get<readonly Network[]>("/networks")).filter(
    ({ Scope, Id }) => Scope === "swarm" && !dockerIds.has(Id),
  );
  const present = new Map(listed.map((network) => [network.Name, network]));
  const create = async ({ id, name, request }: PlannedNetwork): Promise<void> => {
    const made =
      request &&
      !present.has(name) &&
      (await skep.post<{ Id: string }>("/networks/create", { body: request }).catch(explain("network", name)));
    // A network without a `request` is predefined, such as `host`, and its name serves as its ID.
    ids.set(id, made ? made.Id : request ? (present.get(name)?.Id ?? name) : name);
  };
  const wanted = networks.find(({ request }) => request?.Ingress)?.request;
  const ingress = listed.find(({ Ingress }) => Ingress);
  const isLike = ({ Name, Options }: Network) =>
    Name === wanted?.Name && Object.entries(wanted.Options ?? {}).every(([key, value]) => Options?.[key] === value);
  // Docker has a customized ingress network. A swarm can have only one, so Skep's is replaced.
  if (wanted && ingress && !isLike(ingress)) {
    await skep.delete(`/networks/${ingress.Id}`).catch(explain("network", ingress.Name));
    present.delete(ingress.Name);
  }
  // Fixed subnets go first, so that the pool gives none of them to another network.
  await mapAtMost(
    networks.filter(({ fixedSubnets }) => fixedSubnets.length > 0),
    8,
    create,
  );
  await mapAtMost(
    networks.filter(({ fixedSubnets }) => fixedSubnets.length === 0),
    8,
    create,
  );
}

/** For `catch`: names the object that Skep refused. */
export function explain(kind: string, name: string): (error: unknown) => never {
  return (error) => {
    throw error instanceof DaemonError ? new CliError(shown(`${kind} ${name}: ${error.message}`), 1, error) : error;
  };
}
