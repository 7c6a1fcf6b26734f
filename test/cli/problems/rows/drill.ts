import { Cluster } from "../../../../src/gen/skep/v1/objects.js";
import type { Rows } from "../rows.js";

export const rows: Rows = {
  drill: {
    says: "This swarm is a recovery drill.",
    cause: ({ tx }) => tx.put("cluster", Cluster.fromPartial({ ...tx.cluster, isDrill: true })),
  },
};
