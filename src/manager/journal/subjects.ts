// What the journal records about the rows of the store. Pure.

import { formatBytes, millis } from "../../base/index.ts";
import { type Happening, nodeNameById, releaseEventOf } from "../../store/index.ts";
import { deletionSubject, nodeSubject } from "./nodes.ts";
import { aboutBackup, aboutService, aboutStack, aboutVolume } from "./objects.ts";
import { type Subject, subject, writtenMs } from "./subject.ts";
import { taskSubjects } from "./tasks.ts";

/** subject.ts explains `stateOf` and `describe`. The keys are stored, as the start of each mark's ID. */
export const subjects: Readonly<Record<string, Subject>> = {
  ...taskSubjects,
  node: nodeSubject,
  deletion: deletionSubject,

  release: subject({
    table: "release",
    stateOf: ({ origin, result }) => (origin && result !== "deploying" ? [result] : undefined),
    *describe(row, [before], view) {
      // The first result covers the whole deploy. A later one, such as "rolled back", is dated at the write of the row.
      const later = before !== undefined && { firstMs: writtenMs(row) };
      yield { ...releaseEventOf(row), ...aboutStack(view, row.stack), ...later };
    },
  }),

  rollback: subject({
    table: "service",
    stateOf: ({ rolledBack, lastRevision }) => (rolledBack?.isAutomatic ? [lastRevision] : undefined),
    *describe(service, _, view) {
      yield {
        ...aboutService(view, service),
        kind: "rollback",
        action: "automatic",
        severity: "warning",
        firstMs: millis(service.updateStatus?.startedAt) || writtenMs(service),
        message: `An update of ${service.name} failed, and was rolled back to revision ${service.revision}.`,
      };
    },
  }),

  rebalance: subject({
    table: "service",
    stateOf({ notes }) {
      const note = notes.find(({ feature, reason }) => feature === "rebalance" && reason === "moved");
      return note && [millis(note.at), note.message];
    },
    *describe(service, _, view) {
      const [firstMs, message] = (this.stateOf(service) ?? []) as readonly [number, string];
      yield { ...aboutService(view, service), kind: "move", action: "rebalanced", severity: "info", firstMs, message };
    },
  }),

  // A restore or a download holds the tasks with a "move" to the volume's own home.
  move: subject({
    table: "volume",
    stateOf: ({ home, move }) => (move && move.to !== home ? [home, move.id, move.to] : [home, "", ""]),
    *describe(volume, [from = "", moveId = "", to = ""], view) {
      const { id, home, move } = volume;
      const name = (nodeId: string | number): string => nodeNameById(view, String(nodeId));
      const event = (action: string, severity: Happening["severity"], nodeId: string | number, text: string) => {
        const about = { ...aboutVolume(view, id), kind: "move", node: name(nodeId) } as const;
        return { ...about, action, severity, firstMs: writtenMs(volume), message: `Volume ${id} ${text}.` };
      };
      // `from`, `moveId` and `to` are the last recorded state. First case: that move is over. Second case: the volume's
      // *home*, the node with its data, has changed without a move.
      if (moveId !== "" && moveId !== move?.id) {
        if (home === to) yield event("moved", "ok", to, `moved from ${name(from)} to ${name(to)}`);
        else yield event("stopped", "warning", to, `did not move to ${name(to)}: the move failed or was cancelled`);
      } else if (from !== "" && home !== "" && home !== from)
        yield event("rehomed", "warning", home, `has a new home: ${name(home)} instead of ${name(from)}`);
      if (move && move.id !== moveId && move.to !== home) {
        const text = `began to move from ${name(home)} to ${name(move.to)}`;
        yield { ...event("began", "info", move.to, text), firstMs: millis(move.startedAt) };
      }
    },
  }),

  // The reason for a failure is in the entry of its problem.
  backup: subject({
    table: "backup",
    stateOf: ({ last, failure }) => [last?.id ?? "", millis(failure?.at)],
    *describe({ id, last, failure }, [snapshotId, failedMs], view) {
      const [about, what] = aboutBackup(view, id);
      if (last && last.id !== snapshotId) {
        const message = `The backup of ${what} succeeded: snapshot ${last.id.slice(0, 8)}, ${formatBytes(last.bytes)}.`;
        yield { ...about, kind: "backup", action: "succeeded", severity: "ok", firstMs: millis(last.at), message };
      }
      if (failure && millis(failure.at) !== failedMs) {
        const message = `The backup of ${what} failed.`;
        yield { ...about, kind: "backup", action: "failed", severity: "failure", firstMs: millis(failure.at), message };
      }
    },
  }),
};
