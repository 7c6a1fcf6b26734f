// The labels of canary updates.

import { type ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { fixedHostPortOf, isGlobal, replicasOf } from "../services/policy.ts";
import { dataName } from "../volumes/data.ts";
import { dataWriters, singleWriterDataOf } from "../volumes/uses.ts";
import { defineLabel } from "./label.ts";
import { httpRoutes } from "./sites.ts";
import { durationMs, oneOfWords, wholeNumber } from "./values.ts";

/** The most canaries of a service. */
const canariesMax = 1_000;

export const canaryCount = defineLabel({
  name: "skep.canary",
  grant: "none",
  ...wholeNumber(1, canariesMax),
  default: "none",
  help: "Number of canary tasks that an update starts alongside the old ones before it waits for promotion",
  modes: ["replicated", "global"],
  check: (_, spec) => whyNotTwice(spec),
});

export const canaryPromoteAfter = defineLabel({
  name: "skep.canary.promote-after",
  grant: "none",
  ...durationMs("1s", "168h"),
  default: "wait for `skep service promote`",
  help: "Promote the canaries automatically once they have been healthy for this long, and have received traffic",
  needs: canaryCount,
});

export const canaryTraffic = defineLabel({
  name: "skep.canary.traffic",
  grant: "none",
  ...oneOfWords(["required", "optional"]),
  default: "required",
  help: "Whether canaries must receive traffic before automatic promotion; ignored for an idle service",
  needs: canaryCount,
});

export const canaryWeight = defineLabel({
  name: "skep.canary.weight",
  grant: "none",
  values: "a percentage from 0.1% to 99.9%, such as 5%",
  placeholder: "string",
  parse(text) {
    const percent = Number(/^(\d{1,2}(?:\.\d)?)%$/.exec(text)?.[1]);
    return percent > 0 ? percent / 100 : undefined;
  },
  default: "the canaries' share of the tasks",
  help: "Percentage of a site's clients to route to the canaries",
  needs: canaryCount,
  check: (_, spec) => (httpRoutes.textIn(spec) === undefined ? `needs the label ${httpRoutes.name}` : undefined),
});

/** Why a task cannot run twice. A service without replicas runs nothing, so it may be scaled to 0 with any volume. */
function whyNotTwice(spec: ServiceSpec): string | undefined {
  const data = replicasOf(spec) === 0 ? undefined : singleWriterDataOf(spec);
  if (data !== undefined) {
    return `would start a second task that writes to the ${dataName(data)}: remove the label and update with stop-first, mount it read-only, or set ${dataWriters.name}=many`;
  }
  const port = isGlobal(spec) ? fixedHostPortOf(spec) : undefined;
  if (port === undefined) return undefined;
  return `needs a second task on a node, but this global service uses the host port ${port} on every node: remove the label, or publish the port in ingress mode`;
}
