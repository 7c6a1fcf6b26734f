// Handles a user's request to order a site's certificate again now, after a failure or before it is due.

import { millis, SwarmError, wallTime } from "../../../base/index.ts";
import { SiteCertificate } from "../../../gen/skep/v1/certificates.ts";
import { certificateStateOf, orderedNameOf, sitesOf, type View } from "../../../store/index.ts";
import { refuseInDrill } from "../cluster/drill.ts";
import type { PartModules } from "../requests/write.ts";

export interface RetryRequest {
  /** Skips the leader's check of the name, and the wait that a rate limit asks for. */
  readonly force: boolean;
  /** Replaces a certificate that is not due. */
  readonly renew: boolean;
}

export class Certificates {
  readonly #modules: PartModules;

  constructor(modules: PartModules) {
    this.#modules = modules;
  }

  /** Ends the wait after a failure. */
  async retry(requestId: string, input: string, { force, renew }: RetryRequest): Promise<void> {
    const name = input.toLowerCase();
    await this.#modules.writes.once(requestId, (tx) => {
      refuseInDrill(tx, "does not order certificates");
      requireOrderedSite(tx, name);
      const nowMs = this.#modules.clock.now();
      const { failure } = certificateStateOf(tx, { name }, nowMs);
      const id = orderedNameOf(tx, name);
      const row = tx.table("certificate").get(id) ?? SiteCertificate.fromPartial({ id });
      const limitedUntilMs = failure?.fault === "rate-limit" ? (failure.nextAttemptMs ?? 0) : 0;
      if (limitedUntilMs > nowMs && !force) {
        const until = new Date(limitedUntilMs).toISOString();
        throw refusal(
          `the certificate authority is rate limiting orders for ${name}, so Skep waits until ${until}: --force orders now`,
        );
      }
      const isFresh = row.issued !== undefined && millis(row.issued.renewAt) > nowMs;
      const isIdle = !row.failure && !row.order;
      if (isFresh && isIdle && !renew)
        throw refusal(`the certificate of ${name} is not due for renewal: --renew replaces it now`);
      const issued = row.issued && renew ? { ...row.issued, renewAt: wallTime(0) } : row.issued;
      tx.put("certificate", { ...row, issued, failure: undefined, skipsCheck: row.skipsCheck || force });
      return name;
    });
  }
}

function requireOrderedSite(view: View, name: string): void {
  const site = sitesOf(view).find((each) => each.name === name);
  if (site === undefined) throw new SwarmError("NotFound", `site ${name.slice(0, 253)} not found`);
  if (!site.isTls) throw refusal(`the site ${name} has only routes with http://, so it needs no certificate`);
  if (site.secret)
    throw refusal(`the site ${name} uses a custom certificate: 'skep secret rotate ${site.secret}' replaces it`);
}

function refusal(text: string): SwarmError {
  return new SwarmError("FailedPrecondition", text);
}
