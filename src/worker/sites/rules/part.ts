// The interface of one kind of site rule, such as redirects: the lines and maps that it adds to HAProxy's
// configuration. A kind that no service uses adds nothing, so it slows no request.

import type { ProxyRules, ProxySite } from "../../../gen/skep/v1/sites.ts";

export interface RuledSites {
  readonly sites: readonly ProxySite[];
  /** By service id. */
  readonly rules: ReadonlyMap<string, ProxyRules>;
}

export interface RulePart {
  /** Rules for `http-request` in the inner frontend `routes`, before the site is looked up. */
  readonly arrival?: readonly string[];
  /** Rules for `http-request` in a frontend that routes. They may read `txn.service`, `txn.site` and `txn.client`. */
  readonly request?: readonly string[];
  /** Rules for `http-after-response`, which also sees the proxy's own responses. Each ends in an `if` without `||`. */
  readonly response?: readonly string[];
  readonly sections?: readonly string[];
  /** Lines by the name of their file. */
  readonly files?: Readonly<Record<string, readonly string[]>>;
}

export const isService = (id: string): string => `{ var(txn.service) -m str -- ${id} }`;
export const isServiceIn = (file: string): string => `{ var(txn.service) -m str -f ${file} }`;

export function servicesWith({ rules }: RuledSites, has: (rules: ProxyRules) => boolean): readonly string[] {
  return [...rules.values()].filter(has).map(({ serviceId }) => serviceId);
}
