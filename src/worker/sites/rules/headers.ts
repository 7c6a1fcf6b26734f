// Sets and removes the headers of responses. A value stands only in a map, in Base64, so HAProxy expands nothing in it.

import { parseHeaders } from "../../../model/index.ts";
import { has } from "../syntax.ts";
import type { RuledSites, RulePart } from "./part.ts";

const hsts = "strict-transport-security";
const siteEntry = "var(txn.site),map_str(headers.map)";
/** HSTS holds for a whole name, so a path without a service gets it too. */
const siteRule = `set-header ${hsts} %[${siteEntry},b64dec] if !${has("service")} { ${siteEntry} -m found }`;

export function headerPart({ sites, rules }: RuledSites): RulePart {
  const all = [...rules.values()].flatMap(({ serviceId, headers }) => {
    const parsed = parseHeaders(headers);
    return typeof parsed === "string" ? [] : parsed.map((header) => ({ serviceId, ...header }));
  });
  if (all.length === 0) return {};
  // The map has a line `SERVICE:HEADER VALUE` for each header. The value `-`, of length 1, removes the header. Base64
  // is always longer, so services that treat a header alike share one rule.
  const response = all.map(({ name, value }) => {
    const entry = `var(txn.service),concat(:${name}),map_str(headers.map)`;
    return value === ""
      ? `del-header ${name} if { ${entry} -m len 1 }`
      : `set-header ${name} %[${entry},b64dec] if { ${entry} -m len gt 1 }`;
  });
  const lines = all.map(({ serviceId, name, value }) => `${serviceId}:${name} ${btoa(value) || "-"}`);
  const policies = new Map(all.flatMap(({ serviceId, name, value }) => (name === hsts ? [[serviceId, value]] : [])));
  // The map also has a line `SITE VALUE` for `siteRule`, with the first HSTS header among the site's services.
  const ofSites = sites.flatMap(({ name, routes }) => {
    const policy = routes.map(({ serviceId }) => policies.get(serviceId)).find(Boolean);
    return policy ? `${name} ${btoa(policy)}` : [];
  });
  return {
    response: [...new Set(response), ...(ofSites.length > 0 ? [siteRule] : [])],
    files: { "headers.map": [...lines, ...ofSites] },
  };
}
