// Names the secrets and configs whose files have changed. `restart` and `start` keep the stored content, whereas Docker
// Compose mounts the file itself.

import { escapeControls, listSome, mapAtMost, shellQuote } from "../../../base/index.ts";
import { outlineOf, type StackPayload, type StackService } from "../../../compose/index.ts";
import { rotate } from "../../deploy/prepare/payloads.ts";
import { convertProject } from "../../deploy/read/files.ts";
import { warn } from "../../io.ts";
import { requestsAtOnce } from "../../parallel.ts";
import type { ComposeCall } from "./flags.ts";
import { loadWith, withoutWarnings } from "./project.ts";

/** Never rejects, because the command itself needs neither these files nor the right to read secrets. */
export async function warnOfChangedPayloads({ flags, args, client, io }: ComposeCall): Promise<void> {
  // There is no file to compare if it comes from stdin, or if the user has named only the project.
  if (flags.file ? flags.file.includes("-") : flags["project-name"]) return;
  // Loading the converter takes as long as the rest of the command's start.
  const stack = await loadWith({ flags, io: withoutWarnings(io) }, { targets: args }, async (project) =>
    outlineOf(project).hasPayloads ? convertProject(project, false, "compose") : undefined,
  ).catch(() => undefined);
  const services = stack?.services.filter(({ key }) => args.length === 0 || args.includes(key)) ?? [];
  const used = stack?.payloads.filter((each) => each.spec && services.some((service) => uses(service, each))) ?? [];
  const changed = await mapAtMost(used, requestsAtOnce, async (payload) => {
    const rotation = await rotate({ ...payload, except: [] }, client, { dryRun: true }).catch(() => undefined);
    // A deploy would not apply the file if a user has rotated the content by hand, or if the file's value is revoked.
    return rotation?.Changed && !rotation.RotatedBy && !rotation.Revoked ? [`${payload.kind} ${payload.name}`] : [];
  });
  const names = changed.flat();
  if (names.length === 0) return;
  const command = [`skep compose -p ${stack?.name} up -d`, ...args.map(shellQuote)].join(" ");
  warn(
    [
      escapeControls(
        `the containers keep the old content of ${listSome(names, 10)}. To apply the new content, run '${command}'`,
      ),
    ],
    io,
  );
}

function uses({ spec }: StackService, { kind, name }: StackPayload): boolean {
  const { Secrets, Configs } = spec.TaskTemplate.ContainerSpec ?? {};
  return kind === "secret"
    ? (Secrets ?? []).some((each) => each.SecretName === name)
    : (Configs ?? []).some((each) => each.ConfigName === name);
}
