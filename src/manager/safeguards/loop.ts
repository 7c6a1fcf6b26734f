// After an upgrade, some nodes and services are exempt from a safer default that would disrupt them (exceptions.ts).
// This loop checks whether each can have the default now, and then ends its exception.

import { type Log, mapAtMost, orAborted } from "../../base/index.ts";
import type { NodePath } from "../../gen/skep/v1/dispatcher.ts";
import type { Node } from "../../gen/skep/v1/objects.ts";
import { deepEqual, isResponsive, type NodeCaller, overlayHostOf } from "../../model/index.ts";
import { agentCan, LeaderLoop, type View, type WriterModules } from "../../store/index.ts";
import { type Evidence, remainingExceptions } from "./exceptions.ts";

const lookEveryMs = 10_000;
/** Timeout for a node to list its paths. */
const withinMs = 3_000;
const callsMax = 16;

export interface SafeguardLoopModules extends WriterModules {
  readonly log: Log;
  readonly calls: NodeCaller;
  readonly proxies: { clientsHaveFitted(nodeId: string): boolean };
}

export class SafeguardLoop extends LeaderLoop<SafeguardLoopModules> {
  readonly tables = ["cluster"] as const;

  async work(signal: AbortSignal): Promise<number | void> {
    const { store, writer, proxies, log } = this.modules;
    if (store.cluster?.exceptions === undefined) return;
    const paths = await orAborted(this.#listPaths(store.cluster.exceptions.fallbackNodeIds), signal);
    const evidence: Evidence = {
      pathsOf: ({ id }) => paths.get(id),
      // Whether the clients of the node's proxy have stayed within the default limits on connections.
      clientsHaveFitted: (node) => agentCan(node, "countsAllClients") && proxies.clientsHaveFitted(node.id),
    };
    /** The cluster's row without the exceptions that can end. Undefined: none can. */
    const shrunk = (view: View) => {
      const { cluster } = view;
      const exceptions = cluster?.exceptions && remainingExceptions(view, cluster.exceptions, evidence);
      return cluster && !deepEqual(exceptions, cluster.exceptions) ? { ...cluster, exceptions } : undefined;
    };
    if (!shrunk(store)) return lookEveryMs;
    await writer.update((tx) => {
      const cluster = shrunk(tx);
      if (cluster) tx.put("cluster", cluster);
    });
    const waiting = store.cluster?.exceptions;
    // The fields count the nodes and services that still wait.
    log.info("a safeguard now applies", {
      trafficEncryption: waiting?.fallbackNodeIds.length ?? 0,
      siteConnections: waiting?.unlimitedNodeIds.length ?? 0,
      dataPolicy: waiting?.preferServices.length ?? 0,
    });
    return lookEveryMs;
  }

  /**
   * Asks the nodes that may still fall back to unencrypted traffic how they reach their peers. A node that already
   * reports unencrypted traffic to another of them is not asked, because that can last for months.
   */
  async #listPaths(nodeIds: readonly string[]): Promise<ReadonlyMap<string, readonly NodePath[]>> {
    const { store, calls } = this.modules;
    const nodes = nodeIds.flatMap((id) => store.table("node").get(id) ?? []);
    const hosts = new Set(nodes.map(overlayHostOf));
    const isPlain = ({ description }: Node) => description?.overlay?.readable?.hosts.some((host) => hosts.has(host));
    const paths = new Map<string, readonly NodePath[]>();
    await mapAtMost(
      nodes.filter((node) => isResponsive(node) && !isPlain(node)),
      callsMax,
      async (node) => {
        const answer = await calls.call(node, { $case: "listPaths", value: {} }, { withinMs });
        if (!("kind" in answer)) paths.set(node.id, answer.paths);
      },
    );
    return paths;
  }
}
