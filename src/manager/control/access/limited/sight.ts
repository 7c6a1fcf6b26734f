// Tells which objects belong to the stacks of a limited credential, which is one that lists its stacks. It also sees
// what its grants name, and what its services use.

import type { Credential } from "../../../../gen/skep/v1/access.ts";
import type { Revision } from "../../../../gen/skep/v1/objects.ts";
import {
  checkoutIdOf,
  dataUsesOf,
  isCheckoutId,
  isStackPattern,
  namesOverlap,
  type PayloadKind,
  parseCopyName,
  patternsFor,
  payloadUses,
  siteClaimsOf,
  sitePayloads,
  stackOf,
} from "../../../../model/index.ts";
import { derived, nameKey, previewOf, revisionId, type View } from "../../../../store/index.ts";

export class Sight {
  /** The whole swarm. */
  readonly view: View;
  readonly credential: Credential;
  readonly #stacks: readonly string[];
  readonly #grants: readonly string[];
  /** What the specs of the stacks name, as `network=ID` or `site=NAME`. */
  readonly #used = derived(
    (view) =>
      new Set(
        stacksIn(view)
          .filter((stack) => this.hasStack(stack))
          .flatMap((stack) => [...view.table("revision").by("stack", stack)].flatMap(namedBy)),
      ),
  );

  constructor(view: View, credential: Credential) {
    this.view = view;
    this.credential = credential;
    this.#stacks = credential.rights?.stacks ?? [];
    this.#grants = credential.rights?.grants ?? [];
  }

  hasStack(stack: string | undefined): boolean {
    if (!stack || isStackPattern(stack)) return false;
    if (this.#stacks.includes(stack)) return true;
    // A pattern such as `shop-pr-*` covers only previews, and not an ordinary stack whose name happens to match.
    return patternsFor(this.#stacks, stack).length > 0 && previewOf(this.view, stack) !== undefined;
  }

  /** A removed service counts with its last stack. */
  hasService(id: string): boolean {
    return this.hasStack(stackOfService(this.view, id));
  }

  /** For a history that is kept by name. It is hidden once another stack has had the name. */
  hasServiceNamed(name: string): boolean {
    const present = [...this.view.table("service").by("name", nameKey(name))];
    const all = [...present, ...(tombstonesByName(this.view).get(name) ?? [])];
    return all.length > 0 && all.every(({ id }) => this.hasService(id));
  }

  hasNetwork(id: string, name: string, stack: string | undefined): boolean {
    return this.hasStack(stack) || this.#isShared(`network=${name}`) || this.#isShared(`network=${id}`);
  }

  hasPayload(kind: PayloadKind, name: string, stack: string | undefined): boolean {
    return this.hasStack(stack) || this.#isShared(`${kind}=${name}`);
  }

  hasSite(name: string): boolean {
    return this.#used(this.view)
      .values()
      .some((each) => each.startsWith("site=") && namesOverlap(each.slice("site=".length), name));
  }

  /** Takes a volume, a copy of one, a directory or the id of a backup. `label`: the stack in a copy's labels. */
  hasVolume(input: string, label?: string): boolean {
    const name = parseCopyName(input)?.volume ?? input;
    // The backup of a project's files has the id `@files:STACK`.
    if (isCheckoutId(name)) return this.hasStack(name.slice(checkoutIdOf("").length));
    if (this.#isShared(`volume=${name}`)) return true;
    const stack = label ?? stackOfVolume(this.view, name);
    return stack ? this.hasStack(stack) : this.hasPrefixOf(name);
  }

  /** Whether the name's prefix is one of the credential's stacks. The longest wins: `shop_x_db` belongs to `shop_x`. */
  hasPrefixOf(name: string): boolean {
    const claimants = [...stacksIn(this.view), ...this.#stacks].filter((stack) => name.startsWith(`${stack}_`));
    return this.hasStack(claimants.sort((a, b) => b.length - a.length)[0]);
  }

  #isShared(object: string): boolean {
    return this.#grants.includes(object) || this.#used(this.view).has(object);
  }
}

export function stackOfService(view: View, id: string): string | undefined {
  const service = view.table("service").get(id);
  if (service) return stackOf(view.table("revision").get(revisionId(id, service.revision))?.spec);
  // A one-off task leaves no tombstone, and its spec stays as long as the task does.
  const [revision] = view.table("revision").by("service", id);
  return view.table("tombstone").get(id)?.stack ?? stackOf(revision?.spec);
}

function stackOfVolume(view: View, name: string): string | undefined {
  const row = view.table("volume").get(name);
  const [service] = view.table("service").by("name", nameKey(row?.service ?? ""));
  return (
    (service && stackOfService(view, service.id)) ??
    row?.stack ??
    row?.keptAt?.stack ??
    view.table("backup").get(name)?.stack
  );
}

/** The stacks that have a spec, a record, a backup or a credential. */
export const stacksIn = derived((view): readonly string[] => [
  ...new Set([
    ...Iterator.from(view.table("revision").all()).flatMap(({ spec }) => [stackOf(spec) ?? []].flat()),
    ...Iterator.from(view.table("project").all()).map(({ id }) => id),
    ...Iterator.from(view.table("stack").all()).map(({ id }) => id),
    ...Iterator.from(view.table("backup").all()).flatMap(({ stack }) => (stack ? [stack] : [])),
    ...Iterator.from(view.table("credential").all()).flatMap(({ rights }) => rights?.stacks ?? []),
  ]),
]);

const tombstonesByName = derived((view) => Map.groupBy(view.table("tombstone").all(), ({ name }) => name));

function namedBy({ spec }: Revision): readonly string[] {
  if (spec === undefined) return [];
  return [
    ...(spec.task?.networks ?? []).map(({ target }) => `network=${target}`),
    ...payloadUses(spec.task?.container).map(({ kind, name }) => `${kind}=${name}`),
    ...sitePayloads.map(({ kind, field }) => `${kind}=${spec.sites?.[field] ?? ""}`),
    ...dataUsesOf(spec).map(({ mount }) => `volume=${mount.source}`),
    ...siteClaimsOf(spec).map(({ name }) => `site=${name}`),
  ];
}
