// The features that run together in the seeds of `--policies`. They decorate a service in this order.

import type { Policy } from "./policy.js";

export type { RequestGenerator, Workload } from "./policy.js";

export const policies: Readonly<Record<string, Policy>> = {};
