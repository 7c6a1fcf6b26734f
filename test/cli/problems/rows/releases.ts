import { Release } from "../../../../src/gen/skep/v1/releases.ts";
import type { Rows } from "../rows.ts";

export const rows: Rows = {
  "deploy-interrupted": {
    says: "The deploy of shop was interrupted before it updated shop_api",
    cause({ tx }) {
      const services = [...tx.table("service").all()].map(({ id, name, revision }) => ({
        serviceId: id,
        name,
        revision,
      }));
      const release = {
        id: "shop/1",
        stack: "shop",
        number: 1,
        result: "interrupted",
        pending: ["shop_api"],
        services,
      };
      tx.put("release", Release.fromPartial(release));
    },
  },
};
