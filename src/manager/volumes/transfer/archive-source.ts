// Fills the staging copy of a restore from the tar archive that a client sends.

import type { Upload } from "../../../base/index.ts";
import { type Clock, SwarmError } from "../../../base/index.ts";
import { TransferStep } from "../../../gen/skep/v1/transfer.ts";
import { archiveRefusal, readArchiveHead } from "../../../model/index.ts";
import type { TransferJobs } from "./jobs.ts";
import { Pipes } from "./pipes.ts";
import type { RestoreSource } from "./restore.ts";

export function archiveSource(
  upload: Upload,
  totalBytes: number,
  { jobs, clock }: { readonly jobs: TransferJobs; readonly clock: Clock },
): RestoreSource {
  return {
    totalBytes,
    async fill({ nodeId, order, requireIdMapping }, { signal, progress }) {
      const pipes = new Pipes(clock, signal);
      const pipe = pipes.open(() => upload.read((length) => progress("receiving", length, totalBytes), pipes.signal));
      const archive = await jobs
        .run(nodeId, { ...order, step: TransferStep.UNPACK }, pipes.signal, pipe)
        .finally(() => pipes.close());
      const head = readArchiveHead(upload.head);
      const refusal = head && archiveRefusal(head);
      if (refusal) throw new SwarmError("InvalidArgument", refusal);
      // Only Skep's own archives have a checksum, and say which user ID mapping (userns-remap) their owners assume.
      if (archive.isVerified) requireIdMapping(archive.idMapping);
      const warnings = [
        ...(archive.isVerified ? [] : ["the archive is not from Skep and has no checksum, so damage may go unnoticed"]),
        ...(archive.incomplete === "" ? [] : [archive.incomplete]),
      ];
      return { labels: archive.labels, replicaHostnames: archive.replicaHostnames, warnings };
    },
  };
}
