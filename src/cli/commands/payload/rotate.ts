// `rotate` and `rollback` of secrets and configs: changes the current version, then waits for the services.
import type { PayloadKind, Rotation } from "../../../docker/index.ts";
import { segment } from "../../client.ts";
import { type Invocation, oneArgument, type Verb, verb } from "../../command.ts";
import { CliError } from "../../errors.ts";
import { toggle } from "../../flags/basic.ts";
import { quietProgress } from "../../flags/shared.ts";
import { warn } from "../../io.ts";
import { waitOnService } from "../../progress/wait.ts";
import { awaitSavedRevocation } from "../access/saved.ts";
import { readContent } from "./content.ts";
import { fetchVersions } from "./history.ts";
import { watchSites } from "./site-watch.ts";

const flags = {
  detach: toggle("Exit immediately instead of waiting for the services to converge", { short: "d" }),
  quiet: quietProgress,
};

export function rotate(kind: PayloadKind): Verb {
  return verb({
    name: "rotate",
    use: `[OPTIONS] ${kind.toUpperCase()} file|-`,
    about: `Replace the content of a ${kind} and update the services that use it`,
    examples: [
      {
        about: "Roll out new content under the same name",
        command: `skep ${kind} rotate app_settings ./settings.json`,
      },
    ],
    args: { min: 2, max: 2 },
    offers: { names: [kind] },
    laterOffers: "files",
    flags,
    async run(invocation) {
      const {
        args: [name = "", file = ""],
        client,
        io,
      } = invocation;
      const body = { Data: await readContent(file, io) };
      const rotation = await client.post<Rotation>(`/skep/v1/${kind}s/${segment(name)}/rotate`, { body });
      const advice = [
        ...(kind === "secret" ? [passwordAdvice] : []),
        `Use \`skep ${kind} rollback ${name}\` to restore the previous version.`,
      ];
      const failures = await waitForServices(kind, rotation, invocation, advice);
      if (failures.length > 0) throw new CliError([...failures, ...advice].join("\n"));
    },
  });
}

export function rollback(kind: PayloadKind): Verb {
  return verb({
    name: "rollback",
    use: `[OPTIONS] ${kind.toUpperCase()}`,
    about: `Revert a ${kind} and its services to the previous version`,
    args: oneArgument,
    offers: { names: [kind] },
    flags,
    async run(invocation) {
      const path = `/skep/v1/${kind}s/${segment(invocation.args[0] ?? "")}/rollback`;
      const failures = await waitForServices(kind, await invocation.client.post<Rotation>(path), invocation);
      if (failures.length > 0) throw new CliError(failures.join("\n"));
    },
  });
}

const passwordAdvice =
  "If the secret is a database's password, the database still has the old one: " +
  'see "Change a database password" in docs/guides/secrets.md.';

/** Returns a line for each service that did not reach the version. A site that fails later gets only a warning. */
async function waitForServices(
  kind: PayloadKind,
  rotation: Rotation,
  invocation: Invocation<typeof flags>,
  advice: readonly string[] = [],
): Promise<readonly string[]> {
  const {
    flags: { detach = false, quiet = false },
    args: [name],
    client,
    io,
  } = invocation;
  const print = (line: string): void => (quiet ? undefined : io.stdout.write(`${line}\n`));
  io.stdout.write(`${rotation.ID}\n`);
  if (!rotation.Changed) io.stderr.write(`${kind} ${name} already has this content\n`);
  if (detach) return [];
  // The backups must learn that the old value is revoked, or a restore would bring it back unnoticed.
  if (kind === "secret") await awaitSavedRevocation({ client, io });
  const failures: string[] = [];
  let isInterrupted = false;
  const forget = io.onInterrupt(() => {
    isInterrupted = true;
  });
  try {
    for (const { ID, Name, Job } of rotation.Services) {
      print(
        Job
          ? `job ${Name} gets version ${rotation.Number} in its next run`
          : `updating ${Name} to version ${rotation.Number}`,
      );
      if (Job) continue;
      await waitOnService({ id: ID, name: Name, quiet, holdsUrls: true }, invocation).catch((error: unknown) => {
        if (!(error instanceof CliError)) throw error;
        failures.push(`${Name}: ${error.message}`);
      });
      if (isInterrupted) return failures;
    }
  } finally {
    forget();
  }
  // A service that still uses an older version has rolled its update back.
  const old = (await fetchVersions(kind, rotation.ID, client)).slice(1);
  const behind = old.flatMap((version) =>
    version.Services.map((user) => `${user}: rolled back to version ${version.Number}`),
  );
  const unfinished = [...failures, ...behind];
  const updated = new Set(rotation.Services.flatMap(({ ID, Job }) => (Job ? [] : ID)));
  if (unfinished.length > 0 || updated.size === 0) return unfinished;
  await watchSites(updated, { print, advice }, invocation).catch((error: unknown) => {
    if (!(error instanceof CliError)) throw error;
    warn([`cannot check the sites: ${error.message}`], io);
  });
  return [];
}
