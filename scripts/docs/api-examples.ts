// The examples of the API reference. test/api/reference-examples.test.ts sends these requests in order, and compares
// the responses with the recorded ones.

import { readFileSync } from "node:fs";

export interface ExampleRequest {
  /** The page shows the examples that have a title. openapi.json has all of them. */
  readonly title?: string;
  /** The route's key in operations.ts. */
  readonly route: string;
  readonly url: string;
  readonly body?: object;
}

export interface Example extends ExampleRequest {
  readonly response: unknown;
}

/** One line for each request. */
export const responsesPath = "scripts/docs/api-responses.jsonl";

export const exampleRequests: readonly ExampleRequest[] = [
  { title: "list the current problems", route: "GET /problems", url: "/problems" },
  { route: "GET /convergence", url: "/convergence?service=shop_web" },
  { route: "GET /services/{id}/explain", url: "/services/trainer/explain" },
  {
    route: "POST /services/plan",
    url: "/services/plan",
    body: { Spec: { Name: "cache", TaskTemplate: { ContainerSpec: { Image: "memcached:1.6" } } } },
  },
  { route: "GET /sites", url: "/sites" },
  { route: "GET /volumes/{id}", url: "/volumes/shop_data" },
  { route: "GET /stacks/{id}/history", url: "/stacks/shop/history" },
  {
    title: "roll a stack back",
    route: "POST /stacks/{id}/rollback",
    url: "/stacks/shop/rollback",
    body: { To: 1, Message: "Checkout is broken" },
  },
  {
    route: "POST /secrets/{id}/rotate",
    url: "/secrets/token/rotate",
    body: { Data: Buffer.from("new-token").toString("base64") },
  },
  { route: "POST /jobs/{id}/run", url: "/jobs/report/run" },
];

export function readExamples(): readonly Example[] {
  const lines = readFileSync(responsesPath, "utf8").split("\n");
  return exampleRequests.map((request, index) => {
    const line = lines[index];
    if (!line) throw new Error(`no response for ${request.route}: run test/api/reference-examples.test.ts with -u`);
    return { ...request, response: JSON.parse(line) };
  });
}
