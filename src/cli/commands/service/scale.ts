// `skep service scale web=3 api=2`: changes all services first, then waits for one after the other.
import type { Service, ServiceMode, ServiceUpdateResponse } from "../../../docker/index.ts";
import { sidecarLabel } from "../../../model/index.ts";
import { type Client, segment } from "../../client.ts";
import { someArguments, verb } from "../../command.ts";
import { CliError } from "../../errors.ts";
import { parseUint } from "../../flags/basic.ts";
import { detach } from "../../flags/shared.ts";
import { waitOnService } from "../../progress/wait.ts";

interface Target {
  readonly name: string;
  readonly count: string;
}

export const scale = verb({
  name: "scale",
  use: "SERVICE=REPLICAS [SERVICE=REPLICAS...]",
  about: "Scale one or multiple replicated services",
  examples: [{ about: "Scale two services at once", command: "skep service scale shop_web=4 shop_worker=2" }],
  args: someArguments,
  offers: { names: ["service"], after: "=" },
  flags: { detach },
  async run({ flags, args, client, io, help }) {
    const targets = args.map((arg) => parseTarget(arg, help.usage));
    const failures: string[] = [];
    const scaled: { id: string; name: string }[] = [];
    const scaler = new Scaler(targets, client);
    for (const target of targets) {
      try {
        const { id, replicas, warnings, isApplied } = await scaler.scale(target);
        for (const warning of warnings) io.stderr.write(`${warning}\n`);
        if (isApplied) io.stdout.write(`${target.name} scaled to ${replicas}\n`);
        scaled.push({ id, name: target.name });
      } catch (error) {
        if (!(error instanceof CliError)) throw error;
        failures.push(`${target.name}: ${error.message}`);
      }
    }
    for (const { id, name } of flags.detach === true ? [] : scaled) {
      try {
        const code = await waitOnService({ id, name, quiet: false }, { client, io });
        if (code !== 0) return code;
      } catch (error) {
        if (!(error instanceof CliError)) throw error;
        failures.push(`${name}: ${error.message}`);
      }
    }
    if (failures.length > 0) throw new CliError(failures.join("\n"));
    return undefined;
  },
});

function parseTarget(arg: string, usage: string): Target {
  const at = arg.indexOf("=");
  if (at > 0 && at < arg.length - 1) return { name: arg.slice(0, at), count: arg.slice(at + 1) };
  throw new CliError(
    `invalid scale specifier '${arg}'.\nSee 'skep service scale --help'.\n\n${usage}\n\nScale one or multiple replicated services`,
  );
}

interface Outcome {
  readonly id: string;
  readonly replicas: number;
  readonly warnings: readonly string[];
  /** False: the autoscaler or a sidecar's owner sets the number, and a warning says so. */
  readonly isApplied: boolean;
}

/** Scales each target once, and an owner before its sidecar, so that the two stay paired. */
class Scaler {
  readonly #targets: readonly Target[];
  readonly #client: Client;
  readonly #outcomes = new Map<Target, Promise<Outcome>>();

  constructor(targets: readonly Target[], client: Client) {
    this.#targets = targets;
    this.#client = client;
  }

  scale(target: Target): Promise<Outcome> {
    return this.#outcomes.getOrInsertComputed(target, () => this.#update(target));
  }

  async #update({ name, count }: Target): Promise<Outcome> {
    const replicas = parseReplicas(count);
    let service = await this.#read(name);
    // If this service is a sidecar, and the command also names the service beside which it runs, that one goes first.
    const owner = this.#targets.find((each) => each.name === ownerOf(service) && !this.#outcomes.has(each));
    if (owner) {
      // The owner's own turn reports its failure.
      await Promise.allSettled([this.scale(owner)]);
      service = await this.#read(name);
    }
    const body = { ...service.Spec, Mode: scaledMode(service.Spec.Mode, replicas) };
    const query = { version: service.Version.Index };
    const answer = await this.#client.post<ServiceUpdateResponse>(`/services/${service.ID}/update`, { query, body });
    const warnings = answer.Warnings ?? [];
    const isApplied = warnings.length === 0 || ((await this.#replicasOf(service.ID)) ?? replicas) === replicas;
    return { id: service.ID, replicas, warnings, isApplied };
  }

  /** A sidecar takes over its owner's number only after a moment. */
  async #replicasOf(id: string): Promise<number | null | undefined> {
    const service = await this.#read(id);
    const owner = service.Spec.Mode.Replicated && ownerOf(service);
    const ownersCount = owner ? await this.#replicasOf(owner).catch(() => undefined) : undefined;
    return ownersCount ?? service.Spec.Mode.Replicated?.Replicas;
  }

  #read(name: string): Promise<Service> {
    return this.#client.get<Service>(`/services/${segment(name)}`, { query: { insertDefaults: false } });
  }
}

function ownerOf({ Spec }: Service): string | undefined {
  return sidecarLabel.parse(Spec.TaskTemplate.ContainerSpec?.Labels?.[sidecarLabel.name] ?? "")?.owner;
}

function parseReplicas(count: string): number {
  try {
    return parseUint(count, 64, 10);
  } catch (error) {
    throw new CliError(`invalid replicas value ${count}: ${error instanceof Error ? error.message : String(error)}`);
  }
}

export function scaledMode(mode: ServiceMode, replicas: number): ServiceMode {
  if (mode.Replicated) return { Replicated: { ...mode.Replicated, Replicas: replicas } };
  if (mode.ReplicatedJob) return { ReplicatedJob: { ...mode.ReplicatedJob, TotalCompletions: replicas } };
  throw new CliError("scale can only be used with replicated or replicated-job mode");
}
