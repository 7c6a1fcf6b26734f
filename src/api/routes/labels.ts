// /skep/v1/labels: the `skep.` labels that the leader knows, and /skep/v1/format. Docker has no such calls.

import { commonLevel, hasOlderManagers } from "../../manager/control/index.js";
import { skepLabels } from "../../model/index.js";
import { type LeaderCall } from "../call.js";
import { type ApiResponse, jsonText } from "../http.js";
import { atLeader, type Route } from "../route.js";

export const labelRoutes: readonly Route[] = [
  atLeader("GET", "/skep/v1/labels", ["read", "service", "view"], list),
  atLeader("GET", "/skep/v1/format", ["read", "node", "view"], ({ control }) =>
    jsonText(JSON.stringify({ Level: commonLevel(control.view) })),
  ),
];

function list({ control }: LeaderCall): ApiResponse {
  const rows = skepLabels.map((label) => ({
    Name: label.name,
    On: label.on ?? "service",
    Values: label.values,
    Default: label.default,
    Help: label.help,
    ...(hasOlderManagers(control.view, label.level) && { NeedsUpgrade: true }),
  }));
  return jsonText(JSON.stringify(rows));
}
