// The exemptions of the check on the pace after a mass failure, each with a bug just outside it.

import { millis, wallTime } from "../../../src/base/index.ts";
import { NodeState, type Task } from "../../../src/gen/skep/v1/objects.ts";
import type { DeepPartial } from "../../../src/gen/skep/v1/specs.ts";
import { hastyReplacements } from "../../simulator/cluster/checks/pace.ts";
import type { SimServiceOptions } from "../../simulator/cluster/index.ts";
import { staleOn } from "../../support/copies.ts";
import type { NodeOptions } from "../../support/memory.ts";
import { down, drained, edges, type Fixture, state } from "./rows.ts";

interface Story {
  readonly service?: Partial<SimServiceOptions>;
  readonly node?: NodeOptions;
  readonly isMassFailure?: boolean;
  readonly waitedMs?: number;
  readonly other?: DeepPartial<Task>;
  readonly candidate?: DeepPartial<Task>;
}

/** web1 is stranded on n1, web2 runs on n2, and web3 replaces web1. */
async function replace(w: Fixture, { service, node, isMassFailure = true, waitedMs = 0, other, candidate }: Story) {
  await w.service("web", { replicas: 2, ...service });
  await w.node("n1", node, { status: { state: NodeState.DOWN, isMassFailure } });
  await w.task("web2", { slot: 2, nodeId: "n2", ...other });
  const nowMs = millis(w.store.table("task").get("web2")?.meta?.createdAt);
  await w.task("web1", { outage: { startedAt: wallTime(nowMs - waitedMs) } });
  const changes = await w.task("web3", { nodeId: "", ...state("NEW"), restart: { replaces: "web1" }, ...candidate });
  return hastyReplacements(changes, w.store);
}

const found = /web3 replaces web1/;

edges("a mass failure is paced", {
  "a node that fell silent alone is replaced at once, but not one of most": [
    found,
    (w, bug) => replace(w, { isMassFailure: bug }),
  ],
  "a drained node is replaced at once, but not an active one": [
    found,
    (w, bug) => replace(w, { node: bug ? {} : drained }),
  ],
  "a task is replaced after two minutes, but not a second earlier": [
    found,
    (w, bug) => replace(w, { waitedMs: bug ? 119_000 : 120_000 }),
  ],
  "a clock that was set back ends the wait, but not one that stands": [
    found,
    (w, bug) => replace(w, { waitedMs: bug ? 0 : -3_600_000 }),
  ],
  "a service whose other task is on a Down node gets a task, but not one with a task elsewhere": [
    found,
    async (w, bug) => {
      await w.node("n3", down);
      return replace(w, { other: { nodeId: bug ? "n2" : "n3" } });
    },
  ],
  "a service whose other task has ended gets a task, but not one whose other task waits": [
    found,
    (w, bug) => replace(w, { other: state(bug ? "PENDING" : "FAILED") }),
  ],
  "a canary may start, but no replica": [
    found,
    (w, bug) => replace(w, { candidate: bug ? {} : { replacement: { of: "web1", cause: "canary" } } }),
  ],
  "a task on a stale copy is replaced at once, but not one at its home": [
    found,
    async (w, bug) => {
      await w.volume(bug ? {} : { home: "n2", copies: staleOn("n1") });
      return replace(w, { service: { volume: "data" } });
    },
  ],
});
