// /skep/v1/notify: the swarm's webhooks. Docker has no such call.

import type { NotifyTest } from "../../docker/index.js";
import { jsonText } from "../http.js";
import { atLeader, type Route } from "../route.js";

export const notifyRoutes: readonly Route[] = [
  atLeader("POST", "/skep/v1/notify/test", ["test-webhooks", "swarm", "admin"], async ({ control, request }) => {
    const answer: NotifyTest = { Reached: await control.webhooks.test(request.closed()) };
    return jsonText(JSON.stringify(answer));
  }),
];
