// /skep/v1/labels: the `skep.` labels that the leader knows. Docker has no such call.

import { skepLabels } from "../../model/index.js";
import { type ApiResponse, jsonText } from "../http.js";
import { atLeader, type Route } from "../route.js";

export const labelRoutes: readonly Route[] = [atLeader("GET", "/skep/v1/labels", ["read", "service", "view"], list)];

function list(): ApiResponse {
  const rows = skepLabels.map((label) => ({
    Name: label.name,
    On: label.on ?? "service",
    Values: label.values,
    Default: label.default,
    Help: label.help,
  }));
  return jsonText(JSON.stringify(rows));
}
