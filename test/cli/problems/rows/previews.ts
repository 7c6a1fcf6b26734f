import { wallTime } from "../../../../src/base/index.ts";
import { Credential } from "../../../../src/gen/skep/v1/access.ts";
import { Erasure } from "../../../../src/gen/skep/v1/erasure.ts";
import { Release, StackRecord } from "../../../../src/gen/skep/v1/releases.ts";
import type { Rows } from "../rows.ts";

export const rows: Rows = {
  "preview-not-removed": {
    says: "The removal of shop-pr-1 is blocked: h2 is not responding.",
    cause({ tx, nowMs }) {
      const removal = { since: wallTime(nowMs), obstacle: "h2 is not responding" };
      tx.put("stack", StackRecord.fromPartial({ id: "shop-pr-1", preview: { removal } }));
    },
  },
  "stack-not-erased": {
    says: "The erasure of shop is incomplete.",
    cause: ({ tx }) => tx.put("erasure", Erasure.fromPartial({ id: "shop", errors: ["backups: the target is down"] })),
  },
  "credential-expiring": {
    says: "The credential ci, which deploys shop, has expired.",
    cause({ tx, nowMs }) {
      tx.put("credential", Credential.fromPartial({ id: "c", name: "ci", expiresAt: wallTime(nowMs) }));
      tx.put("release", Release.fromPartial({ id: "shop/1", stack: "shop", number: 1, origin: { author: "ci" } }));
    },
  },
};
