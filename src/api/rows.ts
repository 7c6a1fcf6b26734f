// Encodes the store's objects as Docker's JSON, with a cache. A stored row never changes, so it is encoded only once.

import {
  encodeCounts,
  encodeManagerStatus,
  encodeNode,
  encodeService,
  encodeServiceSpec,
  encodeTask,
  encodeTaskSpec,
  type TaskDetails,
  toJson,
} from "../docker/index.ts";
import type { Node, Revision, Service, Task } from "../gen/skep/v1/objects.ts";
import { PublishMode, type ServiceSpec } from "../gen/skep/v1/specs.ts";
import type { ManagerStatus, ServiceCounts } from "../manager/control/index.ts";
import {
  heldSpecOf,
  networkLackingNodeAddress,
  predecessorOf,
  revisionId,
  type View,
} from "../manager/control/index.ts";
import {
  redactNetwork,
  redactSpec,
  withAutoscaledReplicas,
  withDefaults,
  withPublicError,
  withPublicMessages,
} from "../model/index.ts";
import { addressRows, taskAttachments, virtualIpsOf } from "./encode/network.ts";
import { encodeTaskWait } from "./encode/wait.ts";
import { bytesOf } from "./http.ts";

/**
 * The maximum number of bytes of JSON kept for all rows; beyond that the cache starts again. A task takes 400 bytes.
 */
const cacheBytesMax = 64 * 1024 * 1024;

const closeBrace = bytesOf("}");
const noSpec = bytesOf(toJson({ ForceUpdate: 0 }));

/** Pieces of one object's JSON. */
export type Pieces = readonly Uint8Array[];

interface CacheEntry {
  readonly pieces: Pieces;
  readonly basis: readonly unknown[];
}

export class RowJsonCache {
  #cache = new WeakMap<object, CacheEntry>();
  #taskSpecs = new WeakMap<Revision, Uint8Array>();
  #serviceSpecs = new WeakMap<ServiceSpec, string>();
  #bytes = 0;
  readonly #isRedacted: boolean;

  /** `isRedacted`: this cache serves the callers that do not manage a row's stack. */
  constructor(isRedacted = false) {
    this.#isRedacted = isRedacted;
  }

  service(view: View, service: Service, counts?: ServiceCounts): Pieces {
    const encode = (): Pieces => [bytesOf(this.#serviceText(view, this.#shownService(view, service)))];
    // The labels of a site also follow the rows of its routes.
    const spec = currentSpecIn(view, service);
    const labels = spec?.sites ? Object.values(spec.annotations?.labels ?? {}) : [];
    const [text = closeBrace] = this.#cached(service, encode, [...addressRows(view, service.id), ...labels]);
    if (counts === undefined) return [text, closeBrace];
    return [text, bytesOf(`,"ServiceStatus":${toJson(encodeCounts(counts))}}`)];
  }

  /** Shows the service with the defaults that `fill` writes out. That is rare, so the text is not kept. */
  serviceWithDefaults(view: View, row: Service, fill = withDefaults): Pieces {
    const service = this.#shownService(view, row);
    const spec = currentSpecIn(view, service);
    const previous = this.#previousText(view, service);
    const specText = toJson(spec && encodeServiceSpec(fill(this.#shownSpec(spec))));
    return [bytesOf(serviceText(service, specText, previous)), closeBrace];
  }

  task(view: View, task: Task, service = view.table("service").get(task.serviceId)): Pieces {
    const node = view.table("node").get(task.nodeId);
    const waits = encodeTaskWait(
      task,
      node,
      () => predecessorOf(view, task),
      () => networkLackingNodeAddress(view, task),
      service,
    );
    const encode = (): Pieces => taskPieces({ ...this.#shownTask(view, task), waits });
    const places = addressRows(view, task.id, task.networkIds);
    const basis = waits === undefined ? places : [...places, ...Object.values<unknown>({ ...waits })];
    const [head = closeBrace, tail = closeBrace] = this.#cached(task, encode, basis);
    const revision = revisionIn(view, task.serviceId, task.revision);
    return [head, revision ? this.#taskSpec(revision) : noSpec, tail];
  }

  node(node: Node, manager: ManagerStatus | undefined): Pieces {
    const [text = closeBrace] = this.#cached(node, () => [bytesOf(toJson(encodeNode(node)).slice(0, -1))]);
    if (manager === undefined) return [text, closeBrace];
    return [text, bytesOf(`,"ManagerStatus":${toJson(encodeManagerStatus(manager))}}`)];
  }

  #shownService(view: View, service: Service): Service {
    return withEndpoint(view, this.#isRedacted ? withPublicMessages(service) : service);
  }

  #shownSpec(spec: ServiceSpec): ServiceSpec {
    return this.#isRedacted ? redactSpec(spec) : spec;
  }

  #shownTask(view: View, task: Task): TaskDetails {
    const attached = taskAttachments(view, task);
    if (!this.#isRedacted) return { ...task, attached };
    return { ...withPublicError(task), attached: attached.map((each) => ({ ...each, row: redactNetwork(each.row) })) };
  }

  #serviceText(view: View, service: Service): string {
    const spec = currentSpecIn(view, service);
    return serviceText(service, spec ? this.#serviceSpec(spec) : "{}", this.#previousText(view, service));
  }

  #previousText(view: View, service: Service): string | undefined {
    if (service.previousRevision === undefined) return undefined;
    const previous = revisionIn(view, service.id, service.previousRevision)?.spec;
    return previous && this.#serviceSpec(previous);
  }

  #serviceSpec(spec: ServiceSpec): string {
    return this.#serviceSpecs.getOrInsertComputed(spec, () => toJson(encodeServiceSpec(this.#shownSpec(spec))));
  }

  #taskSpec(revision: Revision): Uint8Array {
    const { spec } = revision;
    return this.#taskSpecs.getOrInsertComputed(revision, () =>
      bytesOf(toJson(encodeTaskSpec(spec && this.#shownSpec(spec).task))),
    );
  }

  /** `basis`: other rows and values that the JSON depends on. */
  #cached(row: object, encode: () => Pieces, basis: readonly unknown[] = []): Pieces {
    const known = this.#cache.get(row);
    if (known !== undefined && isSame(known.basis, basis)) return known.pieces;
    const pieces = encode();
    for (const piece of pieces) this.#bytes += piece.length;
    if (this.#bytes > cacheBytesMax) this.#evict();
    this.#cache.set(row, { pieces, basis });
    return pieces;
  }

  #evict(): void {
    this.#cache = new WeakMap();
    this.#bytes = 0;
  }
}

function isSame(one: readonly unknown[], other: readonly unknown[]): boolean {
  return one.length === other.length && one.every((each, at) => each === other[at]);
}

/** The row stores only the ingress ports. Docker's endpoint also has the host ports and the virtual addresses. */
function withEndpoint(view: View, service: Service): Service {
  const virtualIps = virtualIpsOf(view, service);
  const spec = revisionIn(view, service.id, service.revision)?.spec?.endpoint;
  const onHosts = spec?.ports.filter(({ publishMode }) => publishMode === PublishMode.HOST) ?? [];
  if (virtualIps.length + onHosts.length === 0) return service;
  return { ...service, endpoint: { spec, ports: [...(service.endpoint?.ports ?? []), ...onHosts], virtualIps } };
}

/** The JSON of a service without its closing brace, so that its counts can be added. */
function serviceText(service: Service, specText: string, previousText: string | undefined): string {
  const [head, tail] = encodeService(service);
  const previous = previousText === undefined ? "" : `,"PreviousSpec":${previousText}`;
  return `${toJson(head).slice(0, -1)},"Spec":${specText}${previous},${toJson(tail).slice(1, -1)}`;
}

/** The JSON of a task before and after its spec. The spec is the same for all tasks of a revision. */
function taskPieces(task: TaskDetails): Pieces {
  const [head, tail] = encodeTask(task);
  return [bytesOf(`${toJson(head).slice(0, -1)},"Spec":`), bytesOf(`,${toJson(tail).slice(1)}`)];
}

/** The service's current spec. A task may outlive its service, but its revision exists as long as the task does. */
function currentSpecIn(view: View, service: Service): ServiceSpec | undefined {
  const stored = revisionIn(view, service.id, service.revision)?.spec;
  return stored && heldSpecOf(view, service, withAutoscaledReplicas(stored, service));
}

function revisionIn(view: View, serviceId: string, number: number): Revision | undefined {
  return view.table("revision").get(revisionId(serviceId, number));
}
