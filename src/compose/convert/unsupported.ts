// Picks the ignored keys without which an application behaves differently than under Docker Compose. The other ignored
// keys only tune performance, or have no effect under Compose either.
import { placeText } from "../messages.ts";
import { entriesOf, textAt } from "../tree.ts";
import type { Value } from "./value.ts";

/** Each message has the file, the line and the key, and says what happens instead. */
export function unsupportedKeys(root: Value): readonly string[] {
  const messages = root.ignored().flatMap(({ path, value, instead }) => {
    // Drops the names from the path: `services.web.networks.back.mac_address` → `services.networks.mac_address`.
    const key = path.filter((_, at) => at % 2 === 0).join(".");
    return changesBehaviour.get(key)?.(value) ? `${placeText(value.place)}: ${instead}` : [];
  });
  return [...new Set(messages)];
}

type Test = (value: Value) => boolean;

const always: Test = () => true;
/** The key matters unless it is empty or has one of these harmless values. */
const unless =
  (...defaults: readonly string[]): Test =>
  ({ text }) =>
    text !== undefined && !defaults.includes(text);
const hasItems: Test = ({ items }) => items.length > 0;

/** These options of a bridge keep a port private, or traffic apart. */
const isolates: Test = ({ tree }) =>
  entriesOf(tree).some(([name]) => /\.(host_binding_ipv4|host_ipv[46]|gateway_mode_ipv[46])$/.test(name)) ||
  ["enable_icc", "enable_ip_masquerade"].some((name) => textAt(tree, `com.docker.network.bridge.${name}`) === "false");

const changesBehaviour: ReadonlyMap<string, Test> = new Map([
  // A whole service is ignored if it has only a provider.
  ["services", always],
  ["services.provider", always],
  ["services.models", always],
  ["services.post_start", hasItems],
  ["services.pre_stop", hasItems],
  ["services.pre_start.per_replica", always],
  ["services.network_mode", always],
  ["services.pid", always],
  ["services.ipc", always],
  ["services.uts", unless()],
  ["services.cgroup", unless("private")],
  ["services.userns_mode", unless("host")],
  ["services.runtime", unless("runc")],
  ["services.domainname", unless()],
  ["services.mac_address", unless()],
  ["services.external_links", hasItems],
  ["services.use_api_socket", unless("false")],
  ["services.volume_driver", unless("local")],
  ["services.volumes_from", always],
  ["services.networks.ipv4_address", unless()],
  ["services.networks.ipv6_address", unless()],
  ["services.networks.link_local_ips", hasItems],
  ["services.networks.mac_address", unless()],
  ["services.networks.interface_name", unless()],
  ["services.networks.gw_priority", unless("0")],
  ["networks.enable_ipv4", always],
  ["networks.driver_opts", isolates],
]);
