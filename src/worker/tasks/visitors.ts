// Before a new task replaces an old one, finds the old task's client nodes, or *visitors*, that cannot reach this node.
//
// The known warnings about lost paths lag behind a partition, so this node probes its peers afresh. Their kernels
// respond, whatever release of Skep they run. Only if a peer is silent does the node ask the leader whether that peer
// needs the task.

import { type Clock, Wake } from "../../base/index.ts";
import type { LostVisitors, TaskAddress, TaskAssignment, VisitorQuestion } from "../../gen/skep/v1/dispatcher.ts";
import type { SendProbes } from "../network/index.ts";
import type { NetworkRows } from "../network/rows.ts";
import { defaultUdpPort } from "../network/tables.ts";

/** The probes that are under way at once. Each needs a socket. */
const probesMax = 256;
/** Bounds the size of a question. */
const askedMax = 1_000;
const answerMs = 3_000;

export interface VisitorsModules {
  readonly clock: Clock;
  readonly sendProbes: SendProbes;
  readonly networkOf: (id: string) => NetworkRows | undefined;
  readonly ask: (question: VisitorQuestion) => void;
}

export class Visitors {
  readonly #modules: VisitorsModules;
  readonly #questions = new Map<string, { readonly wake: Wake; names?: readonly string[] }>();
  /** Settles when the last probes in the queue have ended. */
  #queue: Promise<unknown> = Promise.resolve();
  /** The round that has not begun. All tasks that ask meanwhile share it. */
  #next: { readonly tasks: TaskAssignment[]; readonly silent: Promise<readonly TaskAddress[]> } | undefined;

  constructor(modules: VisitorsModules) {
    this.#modules = modules;
  }

  /** Sends the probes of another part of the node, because calls of `sendProbes` must not overlap. */
  readonly sendProbes: SendProbes = (...call) => this.#inTurn(() => this.#modules.sendProbes(...call));

  /**
   * Returns the names of the nodes that need the task but cannot reach this node. Undefined: that is unknown, because a
   * peer did not answer its probe, and the leader did not answer either.
   */
  async lostBy(task: TaskAssignment, signal: AbortSignal): Promise<readonly string[] | undefined> {
    const isOwn = ({ networkId }: TaskAddress): boolean => task.addresses.some((own) => own.networkId === networkId);
    // The addresses, in the task's networks, of the other nodes' load balancers that did not answer.
    const balancers = (await this.#silentPeers(task)).filter(isOwn).slice(0, askedMax);
    if (balancers.length === 0) return [];
    this.#modules.ask({ taskId: task.id, balancers });
    const question: { readonly wake: Wake; names?: readonly string[] } = { wake: new Wake() };
    this.#questions.set(task.id, question);
    await question.wake
      .waitAtMost(this.#modules.clock, answerMs, signal)
      .finally(() => this.#questions.delete(task.id));
    return question.names;
  }

  /** The port of the task's networks. Their encrypted traffic uses the next port. */
  udpPortOf({ addresses }: TaskAssignment): number {
    return this.#modules.networkOf(addresses[0]?.networkId ?? "")?.head.udpPort || defaultUdpPort;
  }

  answered({ taskId, names }: LostVisitors): void {
    const question = this.#questions.get(taskId);
    if (question === undefined) return;
    question.names = names;
    question.wake.notify();
  }

  #silentPeers(task: TaskAssignment): Promise<readonly TaskAddress[]> {
    if (this.#next === undefined) {
      const tasks: TaskAssignment[] = [];
      const silent = this.#inTurn(() => {
        this.#next = undefined;
        return this.#probe(tasks);
      });
      this.#next = { tasks, silent };
    }
    this.#next.tasks.push(task);
    return this.#next.silent;
  }

  async #probe(tasks: readonly TaskAssignment[]): Promise<readonly TaskAddress[]> {
    const { networkOf, sendProbes } = this.#modules;
    const own = new Map(tasks.flatMap(({ addresses }) => addresses.map(({ networkId, ip }) => [networkId, ip])));
    const targets = [...own].flatMap(([networkId, ownIp]) => {
      const network = networkOf(networkId);
      if (network === undefined) return [];
      const { vni, mtu } = network.head;
      // The host with the task's own address is this node, which need not probe itself.
      const isLocal = (host: string): boolean => [...network.index.on(host)].some(({ ip }) => ip === ownIp);
      return [...network.index.balancers].flatMap(({ ip, host }) => (isLocal(host) ? [] : { networkId, ip, vni, mtu }));
    });
    const silent: TaskAddress[] = [];
    for (let at = 0; at < targets.length; at += probesMax) {
      const some = targets.slice(at, at + probesMax);
      // A probe that cannot be sent shows nothing. The path probe reports that fault.
      const answers = await sendProbes(some).catch(() => []);
      for (const [index, { networkId, ip }] of some.entries())
        if (answers[index] === "none") silent.push({ networkId, ip });
    }
    return silent;
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#queue.then(work);
    this.#queue = result.catch(() => undefined);
    return result;
  }
}
