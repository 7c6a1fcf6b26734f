// The names that need an ordered certificate. It reads all services only after a change of a service with sites.

import { claimsOfRevision, orderedNameOf, type RowChange, sitesOf, type View } from "../../store/index.ts";

export class WantedNames {
  readonly #view: View;
  #names: ReadonlySet<string> | undefined;
  #serviceIds: ReadonlySet<string> = new Set();

  constructor(view: View) {
    this.#view = view;
  }

  get all(): ReadonlySet<string> {
    if (this.#names) return this.#names;
    const sites = sitesOf(this.#view);
    // A `shadowed` route loses to another service's route, but a change of its service may still change the names.
    const claims = sites.flatMap((site) => [...site.claims, ...site.shadowed]);
    this.#serviceIds = new Set(claims.map(({ service }) => service.id));
    this.#names = new Set(
      // A site with a `secret` brings its own certificate.
      sites.filter(({ isTls, secret }) => isTls && !secret).map(({ name }) => orderedNameOf(this.#view, name)),
    );
    return this.#names;
  }

  forget(): void {
    this.#names = undefined;
  }

  /** Returns whether the names may have changed. */
  note(change: RowChange): boolean {
    if (change.table !== "service" || change.row?.revision === change.previous?.revision) return false;
    const id = (change.row ?? change.previous)?.id ?? "";
    const service = this.#view.table("service").get(id);
    const hasSites = service !== undefined && claimsOfRevision(this.#view, service, service.revision).length > 0;
    if (!hasSites && !this.#serviceIds.has(id)) return false;
    this.forget();
    return true;
  }
}
