// Describes the effect of autoscaling in the output of `plan`.

import type { Service } from "../../../gen/skep/v1/objects.ts";
import { autoscalingOf, type Note, replicasOf } from "../../../model/index.ts";
import { specOf, type View } from "../../../store/index.ts";

export function autoscaleForecast(view: View, service: Service): Note | undefined {
  const spec = specOf(view, service);
  const policy = autoscalingOf(spec);
  if (policy === undefined) return undefined;
  const message = `Autoscaling keeps the replica count between ${policy.min} and ${policy.max}, starting from ${replicasOf(spec)}.`;
  return { feature: "autoscale", kind: "action", reason: "planned", message };
}
