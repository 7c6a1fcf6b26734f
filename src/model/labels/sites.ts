// The labels `skep.http.*`, which give a service its sites.

import { EndpointMode } from "../../gen/skep/v1/specs.ts";
import type { Need } from "../access/confinement/need.ts";
import { isWildcard, parseRoutes, parseSiteNames, type Route } from "../sites/routes.ts";
import { defineLabel, type SkepLabel } from "./label.ts";
import { faultOf, listOf } from "./values.ts";

/** A deployer's credential needs the grant `site=NAME` to serve that domain name. */
const siteNeed = (name: string): Need => ({ what: `the site ${name}`, grant: `site=${name}` });

export const httpRoutes: SkepLabel<readonly Route[]> = defineLabel({
  name: "skep.http",
  grant: (text) => listOf(parseRoutes(text))?.map(({ name }) => siteNeed(name)) ?? [],
  values: "routes of the form `[http://]NAME[/PATH]:PORT[/h2c|/tls]`, separated by commas",
  placeholder: "string",
  parse: (text) => listOf(parseRoutes(text)),
  explain: (text) => faultOf(parseRoutes(text)),
  default: "none",
  help: "Serve a port of the container over HTTPS on every node (NAME[/PATH]:PORT)",
  modes: ["replicated", "global"],
  check: (_, spec) =>
    spec.endpoint?.mode === EndpointMode.DNSRR ? "needs the endpoint mode vip, not dnsrr" : undefined,
});

export const httpRedirects: SkepLabel<readonly string[]> = defineLabel({
  name: "skep.http.redirect",
  grant: (text) => listOf(parseSiteNames(text))?.map(siteNeed) ?? [],
  values: "DNS names, separated by commas",
  placeholder: "string",
  parse: (text) => listOf(parseSiteNames(text)),
  explain: (text) => faultOf(parseSiteNames(text)),
  default: "none",
  help: "Domain names that redirect to the domain of the first route",
  needs: httpRoutes,
  check(names, spec) {
    const routes = httpRoutes.of(spec) ?? [];
    const routed = routes.find(({ name }) => names.includes(name));
    if (routed) return `must not include ${routed.name}, which already has a route in ${httpRoutes.name}`;
    if (isWildcard(routes[0]?.name ?? "")) return `needs a first route in ${httpRoutes.name} that is not a wildcard`;
    return undefined;
  },
});

export const httpCertificate: SkepLabel<string> = defineLabel({
  name: "skep.http.certificate",
  // The control API validates the secret that the name leads to.
  grant: "none",
  values: "the name of a secret",
  placeholder: "string",
  parse: (text) => (/^[a-zA-Z0-9][\w.-]{0,254}$/.test(text) ? text : undefined),
  // The text may be a pasted key, so the error does not quote it.
  explain: () => "must be the name of a secret that holds the certificate chain and the private key",
  default: "Skep orders a certificate through ACME",
  help: "Secret with the certificate chain and the key for the service's sites",
  needs: httpRoutes,
  check: (_, spec) =>
    httpRoutes.of(spec)?.every(({ isPlain }) => isPlain) ? "needs a route without http://" : undefined,
});

export const httpLabels: readonly SkepLabel<unknown>[] = [httpRoutes, httpRedirects, httpCertificate];
