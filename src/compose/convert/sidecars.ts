// Converts a Compose service that shares another's namespaces or anonymous volumes into a sidecar, which runs beside
// each task of that other service, its *owner*.

import { isJob, type Labels, type ServiceSpec, withContainer, withTemplate } from "../../docker/index.ts";
import {
  belongsToNetworkOwner,
  deepEqual,
  httpRoutes,
  isOwnerLabel,
  sidecarLabel,
  volumesFrom,
} from "../../model/index.ts";
import { areKeptApart, hasOneTask } from "./groups.ts";
import { volumeSourceOf } from "./mounts.ts";
import type { Scope } from "./scope.ts";
import type { StackService } from "./service.ts";
import { type Sharing, sharingOf } from "./sharing.ts";
import type { Value } from "./value.ts";

/** `services`: by their keys, in start order. `names`: what each one is called in its networks. */
export function withSidecars(
  services: ReadonlyMap<string, StackService>,
  names: ReadonlyMap<string, ReadonlySet<string>>,
  scope: Scope,
): ReadonlyMap<string, StackService> {
  const stack = new Sidecars(services, scope);
  for (const key of services.keys()) stack.join(key, [...(names.get(key) ?? [])]);
  for (const key of services.keys()) stack.shareVolumes(key);
  return stack.services;
}

class Sidecars {
  readonly services: Map<string, StackService>;
  readonly #scope: Scope;

  constructor(services: ReadonlyMap<string, StackService>, scope: Scope) {
    this.services = new Map(services);
    this.#scope = scope;
  }

  /** Makes the service a sidecar if its `network_mode`, `pid` or `ipc` names another service. */
  join(key: string, names: readonly string[]): void {
    const service = this.#value(key);
    const sharing = sharingOf(service, this.#scope);
    if (sharing === undefined) return;
    const { options, cause } = sharing;
    const owner = this.services.get(sharing.owner) ?? cause.refuse(`${sharing.owner} has no container to share`);
    // An owner may be a sidecar itself. The service at the end of that chain decides the number of tasks.
    const root = this.#spec(this.#provider(key, () => true));
    if (isJob(owner.spec)) cause.refuse(`${sharing.owner} is a job, so its namespaces end with it`);
    if (this.#spec(key).Mode.Replicated?.Replicas === 0) {
      cause.warn(
        `with 0 replicas the service shares nothing with ${sharing.owner}, even in a run. Use a profile instead`,
      );
      return this.#change(key, (spec) => ({ ...spec, EndpointSpec: {} }));
    }
    this.#follow(key, `${owner.name}:${options.join()}`, root);
    if (options.includes("network")) this.#shareNetwork(key, names);
    if (options.includes("ipc"))
      this.#change(
        this.#provider(key, (each) => each.options.includes("ipc")),
        withShareableIpc,
      );
  }

  /** Named volumes and bind mounts are part of the spec already. Anonymous volumes need a task on the same node. */
  shareVolumes(key: string): void {
    const terms = new Map<string, string>();
    // `volumes_from` is transitive, and so is `:ro`. Each source becomes a term of the label, such as `shop_data:ro`.
    const visit = (user: string, isReadOnly: boolean): void => {
      for (const line of this.#value(user).at("volumes_from").items) {
        const from = volumeSourceOf(line, this.#scope);
        const source = from && this.services.get(from.key);
        if (!from || !source || from.key === key || terms.has(source.name)) continue;
        if (this.#meets(key, source)) {
          terms.set(source.name, `${source.name}${isReadOnly || from.isReadOnly ? ":ro" : ""}`);
          visit(from.key, isReadOnly || from.isReadOnly);
        } else
          line.warn(
            `the service gets only the named volumes and bind mounts of ${from.key}, because the two have different replicas or placement. Tasks share their data only when they run on the same node`,
            "volumes_from",
          );
      }
    };
    visit(key, false);
    if (terms.size > 0) this.#label(key, { [volumesFrom.name]: [...terms.values()].join() });
  }

  /**
   * Whether each task of the service will have a task of `source` on its node. Two single tasks are placed together
   * anyway. If both have the same mode and replicas, this makes the service a sidecar of `source`.
   */
  #meets(key: string, source: StackService): boolean {
    const spec = this.#spec(key);
    const owner = spec.TaskTemplate.ContainerSpec?.Labels?.[sidecarLabel.name]?.split(":")[0];
    if (owner === source.name) return true;
    if (areKeptApart([spec, source.spec])) return false;
    if (hasOneTask(spec) && hasOneTask(source.spec)) return true;
    if (owner !== undefined || isJob(spec) || !deepEqual(spec.Mode, source.spec.Mode)) return false;
    // A service with autoscaling or canaries decides its own number of tasks, so it cannot be a sidecar.
    if (Object.keys(spec.Labels ?? {}).some(isOwnerLabel)) return false;
    this.#follow(key, source.name, source.spec);
    return true;
  }

  /** Labels the service as a sidecar and, unless it is a job, gives it the owner's mode and replicas. */
  #follow(key: string, label: string, { Mode, Name }: ServiceSpec): void {
    this.#label(key, { [sidecarLabel.name]: label });
    if (isJob(this.#spec(key))) return;
    const replicas = this.#value(key).at("deploy").at("replicas").or(this.#value(key).at("scale"));
    if (replicas.number !== (Mode.Replicated?.Replicas ?? 1))
      replicas.ignore(`one task runs beside each task of ${Name}`);
    this.#change(key, (spec) => ({ ...spec, Mode }));
  }

  /** The owner has the addresses, so it gets the sidecar's names, ports and sites. */
  #shareNetwork(key: string, names: readonly string[]): void {
    const service = this.#value(key);
    const provider = this.#provider(key, ({ options }) => options.includes("network"));
    for (const name of ["networks", "hostname", "dns", "dns_search", "dns_opt", "extra_hosts"])
      service.at(name).ignore(`the network settings of ${provider} apply`);
    const { Labels, EndpointSpec } = this.#spec(key);
    const labels = Object.entries(Labels ?? {});
    const moved = labels.filter(([name]) => belongsToNetworkOwner(name));
    if (Labels?.[httpRoutes.name] && this.#spec(provider).Labels?.[httpRoutes.name])
      service
        .at("deploy")
        .at("labels")
        .refuse(
          `${provider} has the network of this service, and already has the label ${httpRoutes.name}. List all routes there.`,
        );
    this.#change(key, (spec) => ({
      ...spec,
      Labels: Object.fromEntries(labels.filter((each) => !moved.includes(each))),
      EndpointSpec: {},
    }));
    this.#change(provider, (spec) => {
      const networks = spec.TaskTemplate.Networks ?? [];
      const Networks = networks.map((each) =>
        each.Aliases ? { ...each, Aliases: [...each.Aliases, ...names] } : each,
      );
      const portless = networks.find(({ Target }) => Target === "host" || Target === "none");
      const added = portless
        ? service.at("ports").ignore(`the network ${portless.Target} does not support port mappings`, "no ports")
        : EndpointSpec?.Ports;
      return {
        ...withTemplate(spec, { Networks }),
        Labels: { ...Object.fromEntries(moved), ...spec.Labels },
        ...(added?.length && {
          EndpointSpec: { ...spec.EndpointSpec, Ports: [...(spec.EndpointSpec?.Ports ?? []), ...added] },
        }),
      };
    });
    const owner = this.services.get(provider);
    const own = {
      service: this.#spec(key).Name ?? "",
      ports: EndpointSpec?.Ports ?? [],
      labels: moved.map(([name]) => name),
    };
    if (owner) this.services.set(provider, { ...owner, movedKeys: [...(owner.movedKeys ?? []), own] });
  }

  /** Follows the owners while `passesOn` holds, and returns the key of the last one. */
  #provider(first: string, passesOn: (sharing: Sharing) => boolean): string {
    const seen = new Set([first]);
    for (let key = first; ;) {
      const sharing = sharingOf(this.#value(key), this.#scope);
      if (sharing === undefined || !passesOn(sharing)) return key;
      key = sharing.owner;
      if (seen.has(key)) sharing.cause.refuse(`${key} would be its own sidecar`);
      seen.add(key);
    }
  }

  #label(key: string, labels: Labels): void {
    this.#change(key, (spec) =>
      withContainer(spec, { Labels: { ...spec.TaskTemplate.ContainerSpec?.Labels, ...labels } }),
    );
  }

  #change(key: string, change: (spec: ServiceSpec) => ServiceSpec): void {
    const service = this.services.get(key);
    if (service) this.services.set(key, { ...service, spec: change(service.spec) });
  }

  #spec(key: string): ServiceSpec {
    return this.services.get(key)?.spec ?? this.#value(key).refuse("has no container to share");
  }

  #value(key: string): Value {
    return this.#scope.root.at("services").at(key);
  }
}

/** An engine's default is private. */
function withShareableIpc(spec: ServiceSpec): ServiceSpec {
  return withContainer(spec, { HostAccess: { IpcMode: "shareable", ...spec.TaskTemplate.ContainerSpec?.HostAccess } });
}
