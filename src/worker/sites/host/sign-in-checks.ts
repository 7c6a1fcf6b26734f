// Has the proxy try each sign-in address as a user who has not signed in, to tell the user about a wrong one. The
// script that admits requests also gives the finding, so the two cannot disagree.

import { get } from "node:http";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { isWildcard, parseSignIn, type SignInAddress } from "../../../model/index.ts";
import { hopFile, jailDirectory } from "../config.ts";
import type { SiteFaults, SiteSet } from "../proxy.ts";
import { checkHost, signInSettings } from "../rules/sign-in.ts";

/** By the finding of `check` in ../lua/sign-in.lua. Its other findings are "sound" and "unknown". */
const faults = new Map([
  ["missing", { effect: "returns 503", cause: "responds with 404" }],
  ["page", { effect: "returns 503", cause: "responds with HTML" }],
  ["lax", { effect: "returns 503", cause: "admits everyone" }],
  ["open", { effect: "is open to the public", cause: "admits everyone as a user" }],
]);

const answerMs = (2 * signInSettings.checkSeconds + 1) * 1_000;
/** The node confirms a new rule after this time even without a result, because the sign-in service may be starting. */
const firstResultMs = 1_000;
const repeatMs = { passed: 5 * 60_000, failed: 10_000, unknown: 2_000 };

interface Check {
  fault?: string | undefined;
  dueAtMs: number;
}

export class SignInChecks {
  /** By site and address. */
  #checks = new Map<string, Check>();

  /** Starts the checks that are due, and returns what is known. */
  async faultsOf({ sites, rules = [] }: SiteSet, root: string): Promise<SiteFaults> {
    const addresses = new Map(rules.map(({ serviceId, signIn = "" }) => [serviceId, signIn && parseSignIn(signIn)]));
    const before = this.#checks;
    const checks = (this.#checks = new Map<string, Check>());
    const first: Promise<void>[] = [];
    for (const { name, routes } of sites)
      for (const address of routes.flatMap(({ serviceId }) => addresses.get(serviceId) || [])) {
        const key = `${name} ${address.text}`;
        const check = checks.get(key) ?? before.get(key) ?? { dueAtMs: 0 };
        checks.set(key, check);
        if (check.dueAtMs > performance.now()) continue;
        const running = run(check, join(root, jailDirectory, hopFile), name, address);
        if (!before.has(key)) first.push(running);
      }
    if (first.length > 0) await Promise.race([Promise.all(first), delay(firstResultMs, undefined, { ref: false })]);
    return Object.fromEntries([...checks].flatMap(([key, { fault }]) => (fault ? [[key.split(" ")[0], fault]] : [])));
  }
}

async function run(check: Check, socketPath: string, site: string, address: SignInAddress): Promise<void> {
  check.dueAtMs = Number.POSITIVE_INFINITY;
  const finding = await ask(socketPath, address, site);
  const fault = faults.get(finding);
  check.fault =
    fault &&
    `the site ${fault.effect}, because its sign-in address ${address.text} ${fault.cause}: correct skep.http.auth`;
  check.dueAtMs = performance.now() + repeatMs[fault ? "failed" : finding === "sound" ? "passed" : "unknown"];
}

/** Returns the script's finding. During a reload, a process without the script may respond. */
function ask(socketPath: string, address: SignInAddress, site: string): Promise<string> {
  const headers = {
    "skep-hop": `tls:${checkHost}:-`,
    "skep-address": address.text,
    ...(!isWildcard(site) && { "skep-site": site }),
  };
  return new Promise((resolve) => {
    get({ socketPath, headers, agent: false, signal: AbortSignal.timeout(answerMs) })
      .on("response", (answer) => {
        answer.on("error", () => undefined).resume();
        resolve(answer.headersDistinct["skep-finding"]?.[0] ?? "unknown");
      })
      .on("error", () => resolve("unknown"));
  });
}
