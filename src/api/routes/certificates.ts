// Asks for a new attempt at the certificate of a site. Docker has no such call.

import type { LeaderCall } from "../call.ts";
import { type ApiResponse, jsonText } from "../http.ts";
import { atLeader, type Route } from "../route.ts";

/** Only for admins, because all stacks share the CA's limits. */
export const certificateRoutes: readonly Route[] = [
  atLeader("POST", "/skep/v1/sites/{id}/retry", ["retry", "site", "admin"], retry),
];

async function retry({ control, id, query, request }: LeaderCall): Promise<ApiResponse> {
  await control.certificates.retry(request.id, id, { force: query.flag("force"), renew: query.flag("renew") });
  return { ...jsonText("{}"), logFields: [{ name: id }] };
}
