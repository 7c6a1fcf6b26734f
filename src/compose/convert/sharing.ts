// Reads the keys that name another service's namespaces: `network_mode`, `pid` and `ipc`.
import type { SidecarOption } from "../../model/index.ts";
import { child, entriesOf, textAt } from "../tree.ts";
import type { Scope } from "./scope.ts";
import type { Value } from "./value.ts";

const namespaceKeys = { network: "network_mode", pid: "pid", ipc: "ipc" } as const;
type Namespace = keyof typeof namespaceKeys;

export interface Sharing {
  /** The key of the service that it runs beside. */
  readonly owner: string;
  /**
   * The keys of the services that its shared namespaces name: the owner, and any whose namespace the owner has joined.
   */
  readonly named: readonly string[];
  readonly options: readonly SidecarOption[];
  /** For errors. */
  readonly cause: Value;
}

/** Undefined: the service has its own namespaces. */
export function sharingOf(service: Value, scope: Scope): Sharing | undefined {
  const asked = (Object.keys(namespaceKeys) as Namespace[]).flatMap((namespace) => {
    const key = sharedWith(service, namespace, scope);
    return key === undefined ? [] : { namespace, key, value: service.at(namespaceKeys[namespace]) };
  });
  // A service can run beside only one owner, which must offer every namespace that it asks for. An owner offers its
  // own, and those that it has joined itself: with `pid: service:app` and `network_mode: service:vpn`, the owner is
  // `app` if that also has the network of `vpn`.
  const offers = (owner: string, { namespace, key }: (typeof asked)[number]): boolean =>
    owner === key || sharedWith(scope.root.at("services").at(owner), namespace, scope) === key;
  const chosen = asked.find(({ key }) => asked.every((each) => offers(key, each))) ?? asked[0];
  if (chosen === undefined) return undefined;
  const owner = chosen.key;
  const shared = asked.flatMap((each) =>
    offers(owner, each)
      ? each
      : (each.value.ignore(`a service can be the sidecar of only one service, which is ${owner}`) ?? []),
  );
  const waitsForHealth = textAt(child(child(service.tree, "depends_on"), owner), "condition") === "service_healthy";
  const options = [...shared.map(({ namespace }) => namespace), ...(waitsForHealth ? (["healthy"] as const) : [])];
  return { owner, named: shared.map(({ key }) => key), options, cause: chosen.value };
}

export function namesAnother({ text = "" }: Value): boolean {
  return /^(service|container):/.test(text);
}

export function serviceWithContainerName(name: string, { root }: Scope): string | undefined {
  return entriesOf(child(root.tree, "services")).find(([, each]) => textAt(each, "container_name") === name)?.[0];
}

function sharedWith(service: Value, namespace: Namespace, scope: Scope): string | undefined {
  const mode = service.at(namespaceKeys[namespace]);
  if (!namesAnother(mode)) return undefined;
  const [kind, name = ""] = (mode.text ?? "").split(/:(.*)/s);
  const key = kind === "service" ? name : serviceWithContainerName(name, scope);
  if (key !== undefined) return scope.root.definition("service", key, mode) && key;
  const fault = "no service of this stack has that container_name";
  // On any other network, the service would bypass the VPN that such a container usually is.
  return namespace === "network" ? mode.refuse(`${fault}. Add the container to this file.`) : mode.ignore(fault);
}
