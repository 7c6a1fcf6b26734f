// The text for users while nobody leads: Docker's sentence, then which managers answer, which do not, and what to do.
// Pure.

import { listSome } from "../base/index.ts";
import { noLeaderMessage } from "../manager/control/index.ts";
import type { Quorum, QuorumManager } from "../model/index.ts";

/** The maximum number of managers that are named: Docker advises against more than seven. */
const listedManagersMax = 7;

export function noLeaderText(quorum: Quorum | undefined, nodeId: string): string {
  if (quorum === undefined || quorum.managers.length === 0) return noLeaderMessage;
  const { managers } = quorum;
  const refusal = refusalText(quorum);
  if (refusal) return `${noLeaderMessage}\n${refusal}`;
  const unreachable = managers.filter((manager) => !manager.reachable);
  const count = countText(managers);
  if (unreachable.length === 0) return `${noLeaderMessage}\n${count}: a leader should be elected shortly.`;
  const lost = `unreachable: ${listSome(unreachable.map(unreachableText), listedManagersMax)}`;
  return `${noLeaderMessage}\n${count}; ${lost}.\nRunning containers are not stopped. ${quorumAdvice(quorum, nodeId)}`;
}

/** `1 of 3 answers (h1)`, `2 of 5 answer (h1, h2)`. */
function countText(managers: readonly QuorumManager[]): string {
  const answering = managers.filter((manager) => manager.reachable);
  const names = listSome(answering.map(managerName), listedManagersMax);
  const verb = answering.length === 1 ? "answers" : "answer";
  return `${answering.length} of ${managers.length} ${verb}${names === "" ? "" : ` (${names})`}`;
}

function unreachableText(manager: QuorumManager): string {
  const { addr, unreachableSince } = manager;
  const since = unreachableSince === undefined ? "" : ` since ${timeOfDay(unreachableSince)}`;
  return `${managerName(manager)}${managerName(manager) === addr ? "" : ` (${addr})`}${since}`;
}

function managerName({ hostname, addr, nodeId }: QuorumManager): string {
  return hostname || addr || nodeId;
}

/** In UTC, because a daemon does not know the user's time zone. */
function timeOfDay(wallMs: number): string {
  return `${new Date(wallMs).toISOString().slice(11, 19)} UTC`;
}

/** How the swarm gets a leader again. `nodeId`: the manager that is asked. */
export function quorumAdvice(quorum: Quorum, nodeId: string): string {
  const { managers } = quorum;
  const refusal = refusalText(quorum);
  if (refusal) return refusal;
  const own = managers.find((manager) => manager.nodeId === nodeId);
  const unreachable = managers.filter((manager) => !manager.reachable).length;
  const needed = Math.floor(managers.length / 2) + 1 - (managers.length - unreachable);
  if (needed <= 0 || unreachable === 0) return "Enough managers are reachable: a leader should be elected shortly.";
  const here = own === undefined ? "here" : `on ${managerName(own)}`;
  const back = needed === 1 ? "one of them" : `${needed} of them`;
  const lost = unreachable === 1 ? "it is" : unreachable === 2 ? "both are" : "they are";
  return `Bring ${unreachable === 1 ? "it" : back} back; if ${lost} permanently lost, run ${here}: skep swarm init --force-new-cluster`;
}

/** A new cluster would split a swarm that only refuses this manager. Undefined: no manager does. */
export function refusalText({ managers }: Quorum): string | undefined {
  const other = managers.find(({ refusal }) => refusal);
  return (
    other &&
    `${managerName(other)} is still running, and refuses this manager (${other.refusal}). The swarm may be working without it: run 'skep node ls' on ${managerName(other)}.`
  );
}

/** For `/info`: the response comes from this manager alone. */
export function staleWarning({ managers, noLeaderForMs }: Quorum): string {
  return `WARNING: the swarm has had no leader for ${Math.floor(noLeaderForMs / 1000)} s (${countText(managers)}): the data shown may be stale and changes are refused, but running containers are not stopped`;
}
