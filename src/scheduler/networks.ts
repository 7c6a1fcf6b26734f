// What tasks require of a node because of the networks they join.

import type { ServiceSpec } from "../gen/skep/v1/specs.js";
import { encryptionBytes, isEncrypted } from "../model/index.js";
import type { View } from "../store/index.js";
import { type Needs, needsOf } from "./decide/needs.js";

/** For a network without a subnet yet: any node that takes part in overlay networks will do. */
const anyMtu = 1;

export function needsIn(view: View, spec: ServiceSpec, networkIds: readonly string[]): Needs {
  const networks = networkIds.map((id) => view.table("network").get(id));
  const overlay = networks.flatMap((network) =>
    network?.spec ? [(network.allocation?.mtu || anyMtu) + encryptionBytes(network.spec)] : [],
  );
  const drivers = networks.flatMap((network) => (network?.spec ? [] : [network?.driver ?? ""]));
  const encryption = networks.some((network) => isEncrypted(network?.spec));
  const nodeLocal = networks.some((network) => network?.nodeLocal);
  return needsOf(spec, drivers, { overlayMtu: Math.max(0, ...overlay), encryption, nodeLocal });
}
