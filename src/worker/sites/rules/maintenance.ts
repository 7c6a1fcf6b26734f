// Serves a static page for a site in maintenance, and for a service that should have no task.

import { has } from "../syntax.ts";
import { isService, isServiceIn, type RuledSites, type RulePart, servicesWith } from "./part.ts";
import { isQuestion, signsIn } from "./sign-in.ts";

const retrySeconds = 60;
const defaultPage = `<!doctype html>
<html lang="en">
<meta name="viewport" content="width=device-width">
<meta name="color-scheme" content="light dark">
<title>Down for maintenance</title>
<body style="font-family: system-ui, sans-serif; text-align: center; margin: 20vh 1em">
<h1>Down for maintenance</h1>
<p>Please try again in a few minutes.</p>`;

const pageAnswer = (file: string): string =>
  `status 503 content-type "text/html; charset=utf-8" file ${file} hdr retry-after ${retrySeconds} hdr cache-control no-store`;

/** A line of the backend of a stopped service. A request that has waited in vain gets the page too. */
export const heldPageLine = `http-error ${pageAnswer("page.html")}`;

export function maintenancePart(ruled: RuledSites): RulePart {
  const sites = ruled.sites.filter(({ isInMaintenance }) => isInMaintenance);
  const stopped = servicesWith(ruled, ({ isStopped }) => isStopped);
  if (sites.length + stopped.length === 0) return {};
  const pages = [...ruled.rules.values()].filter(({ page }) => page !== "");
  const answer = (file: string): string => `return ${pageAnswer(file)} if ${has("closed")}`;
  return {
    request: [
      `set-var(txn.closed) bool(1) if ${isServiceIn("stopped.list")}`,
      // Until `holdsUntil`, a request for a stopped service waits for a task instead of getting the page.
      ...[...ruled.rules.values()].flatMap(({ serviceId, holdsUntil }) =>
        holdsUntil ? `unset-var(txn.closed) if ${isService(serviceId)} { date -m int lt ${holdsUntil} }` : [],
      ),
      // The page is for browsers. The proxy's own check with a sign-in service on the site (`isQuestion`) still passes.
      `set-var(txn.closed) bool(1) if { var(txn.site) -m str -f maintenance.list }${signsIn(ruled) ? ` !${isQuestion}` : ""}`,
      ...pages.map(({ serviceId }) => `${answer(`page-${serviceId}.html`)} ${isService(serviceId)}`),
      answer("page.html"),
    ],
    files: {
      "maintenance.list": sites.map(({ name }) => name),
      "stopped.list": stopped,
      "page.html": [defaultPage],
      ...Object.fromEntries(pages.map(({ serviceId, page }) => [`page-${serviceId}.html`, [page.trimEnd()]])),
    },
  };
}
