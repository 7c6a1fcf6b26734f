// Redirects exact paths, and keeps their query. A target stands only in a map, so HAProxy expands nothing in it.

import { parsePathRedirects } from "../../../model/index.ts";
import { has } from "../syntax.ts";
import type { RuledSites, RulePart } from "./part.ts";

export function redirectPart({ rules }: RuledSites): RulePart {
  const lines = [...rules.values()].flatMap(({ serviceId, pathRedirects = "" }) => {
    const parsed = parsePathRedirects(pathRedirects);
    return typeof parsed === "string" ? [] : parsed.map(({ from, to }) => `${serviceId}${from} ${to}`);
  });
  if (lines.length === 0) return {};
  const redirect = (query: string): string => `redirect location %[var(txn.moved)]${query} code 307 if ${has("moved")}`;
  const hasQuery = "{ query -m len gt 0 }";
  return {
    request: [
      // Looks up the target by service and path. A query is appended with `&` if the target has its own, or with `?`.
      "set-var(txn.moved) var(txn.service),concat(,txn.path),map_str(paths.map)",
      `${redirect("&%[query]")} ${hasQuery} { var(txn.moved) -m sub ? }`,
      `${redirect("?%[query]")} ${hasQuery}`,
      redirect(""),
    ],
    files: { "paths.map": lines },
  };
}
