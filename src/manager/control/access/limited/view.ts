// The swarm as a limited credential reads it: the rows of its stacks, the nodes and the swarm's settings.
//
// A table that is not listed here is empty for it. A row that another row points to must be shown with that row, as a
// revision is with its tasks.

import type { Credential } from "../../../../gen/skep/v1/access.ts";
import { type AuditPage, AuditRecord, AuditRecords } from "../../../../gen/skep/v1/audit.ts";
import type { JournalEvent } from "../../../../gen/skep/v1/journal.ts";
import type { Address, Cluster, Network, Node, Payload } from "../../../../gen/skep/v1/objects.ts";
import { type PayloadKind, payloadName, stackIn, stackOf } from "../../../../model/index.ts";
import { filteredView, type RowFilters, type TableName, type View } from "../../../../store/index.ts";
import { Sight } from "./sight.ts";

/** The tables that decide which stack a row belongs to. */
const ownershipTables: readonly TableName[] = [
  "service",
  "revision",
  "stack",
  "project",
  "tombstone",
  "volume",
  "backup",
  "credential",
];

export function limitedView(whole: View, credential: Credential): View {
  return filteredView(whole, (view) => filtersFor(new Sight(view, credential)), ownershipTables);
}

/** Each filter returns the row as the credential may see it, or false to hide it. */
function filtersFor(sight: Sight): RowFilters {
  const { view } = sight;
  const ofStack = <Row extends { readonly id: string }>(row: Row) => sight.hasStack(row.id) && row;
  const inStack = <Row extends { readonly stack?: string | undefined }>(row: Row) => sight.hasStack(row.stack) && row;
  const ofVolume = <Row extends { readonly id: string }>(row: Row) => sight.hasVolume(row.id) && row;
  const payload = (kind: PayloadKind) => (row: Payload) =>
    sight.hasPayload(kind, payloadName(row), stackOf(row.spec)) && row;
  const hasNetwork = (row: Network | undefined): boolean =>
    row !== undefined &&
    (row.predefined || row.spec?.ingress === true || sight.hasNetwork(row.id, row.name, stackIn(row.labels)));
  const hasAddress = ({ owner, networkId }: Address): boolean => {
    if (owner?.$case === "nodeId") return hasNetwork(view.table("network").get(networkId));
    const serviceId = owner?.$case === "taskId" ? view.table("task").get(owner.value)?.serviceId : owner?.value;
    return sight.hasService(serviceId ?? "");
  };
  const pages = new WeakMap<AuditPage, AuditPage>();
  return {
    cluster: (row) => clusters.getOrInsertComputed(row, withoutServiceNames),
    node: (row) => nodes.getOrInsertComputed(row, withoutTaskReports),
    login: (row) => row,
    credential: (row) => row.id === sight.credential.id && row,
    service: (row) => sight.hasService(row.id) && row,
    task: (row) => sight.hasService(row.serviceId) && row,
    // A release points to the revisions that a service had before it moved to another stack.
    revision: (row) => (sight.hasStack(stackOf(row.spec)) || sight.hasService(row.serviceId)) && row,
    tombstone: (row) => (row.isNode || sight.hasStack(row.stack)) && row,
    network: (row) => hasNetwork(row) && row,
    address: (row) => hasAddress(row) && row,
    secret: payload("secret"),
    config: payload("config"),
    image: inStack,
    release: inStack,
    leftFolders: inStack,
    stack: ofStack,
    stackLock: ofStack,
    project: ofStack,
    protection: (row) => (sight.hasStack(row.stack) || sight.hasSite(row.id)) && row,
    certificate: (row) => sight.hasSite(row.id) && row,
    volume: ofVolume,
    standby: (row) => row.volumes.every((id) => sight.hasVolume(id)) && row,
    replicaCopies: ofVolume,
    mountedFolder: ofVolume,
    backup: ofVolume,
    journalEvent: (row) => (sight.hasStack(row.stack) || isAboutHosts(row)) && row,
    // Marks are the journal's own bookkeeping. `ran/ID` lists the nodes on which that service's deleted tasks ran.
    journalMark: (row) => (row.head !== undefined || row.id === "ran/" || sight.hasService(ranOf(row.id))) && row,
    audit: (row) => pages.getOrInsertComputed(row, () => withOwnRecords(row, sight)),
  };
}

/** Readers find changes by the identity of rows, so each row has one copy. */
const clusters = new WeakMap<Cluster, Cluster>();
const nodes = new WeakMap<Node, Node>();

function withoutServiceNames(row: Cluster): Cluster {
  return { ...row, exceptions: row.exceptions && { ...row.exceptions, preferServices: [] }, moveIn: undefined };
}

/** These reports name the ports, networks and largest services of all stacks. */
function withoutTaskReports(row: Node): Node {
  const overlay = row.description?.overlay && { ...row.description.overlay, warnings: undefined, firewall: undefined };
  return {
    ...row,
    warnings: [],
    description: row.description && { ...row.description, overlay, dockerSwarm: undefined },
  };
}

/** The problems and backups of a node or the swarm tell of all stacks. */
function isAboutHosts({ kind, objectType }: JournalEvent): boolean {
  return ["node node", "election swarm", "restore swarm"].includes(`${kind} ${objectType}`);
}

/** The service of a mark `ran/ID`. */
const ranOf = (markId: string): string => /^ran\/(.+)/.exec(markId)?.[1] ?? "";

/** The other records keep their place and time, from which readers tell how far the trail goes back. */
function withOwnRecords(page: AuditPage, sight: Sight): AuditPage {
  const isShown = ({ object, objectId, name, stack }: AuditRecord): boolean => {
    if (object === "stack") return sight.hasStack(name);
    if (object !== "service") return object === "node";
    // A record below format 11 has no stack, and a service that was removed then has left only its name.
    return stack === undefined ? sight.hasService(objectId) || sight.hasPrefixOf(name) : sight.hasStack(stack);
  };
  const records = AuditRecords.decode(page.records).records.map((each) =>
    isShown(each) ? each : AuditRecord.fromPartial({ number: each.number, timeMs: each.timeMs }),
  );
  return { ...page, records: Buffer.from(AuditRecords.encode({ records }).finish()) };
}
