// `skep service run`: runs a command in a fresh task. Its defaults are those of `docker compose run --rm`.

import { escapeControls } from "../../../base/index.ts";
import { segment } from "../../client.ts";
import { verb } from "../../command.ts";
import { CliError } from "../../errors.ts";
import { text, toggle } from "../../flags/basic.ts";
import { commandBody } from "./exec.ts";
import { RunSession } from "./run-session.ts";
import { commandFlags } from "./shared-flags.ts";

export const run = verb({
  name: "run",
  use: "[OPTIONS] SERVICE [COMMAND] [ARG...]",
  about: "Run a one-off command in a temporary task of a service",
  examples: [
    {
      about: "Run a database migration with the service's image, networks and secrets",
      command: "skep service run shop_web ./manage.py migrate",
    },
  ],
  args: { min: 1 },
  offers: { names: ["service"] },
  stopAtArgument: true,
  flags: {
    entrypoint: text("Override the entrypoint of the service"),
    "private-writes": toggle(
      "Allow the command to write to anonymous volumes of a running service, which does not get those writes",
    ),
    "share-data": toggle("Allow the command to write to volumes and bind mounts that running tasks also write to"),
    ...commandFlags,
  },
  async run({ flags, args: [service = "", ...words], client, io }) {
    if (service === "") throw new CliError("the service name must not be empty");
    const command = await commandBody(flags, words, io);
    const { entrypoint } = flags;
    // `--entrypoint ""` drops the service's entrypoint, so the command takes its place.
    const replaced =
      entrypoint === "" ? { Entrypoint: command.Cmd, Cmd: [] } : { Entrypoint: entrypoint && [entrypoint] };
    const body = { ...command, ...replaced, ShareData: flags["share-data"], PrivateWrites: flags["private-writes"] };
    const answer = await client.post<CreatedJob>(`/skep/v1/services/${segment(service)}/run`, { body });
    if (command.Tty) io.stderr.write(readOnlyNotice(answer));
    const created = { path: `/skep/v1/runs/${answer.ID}`, hasInput: command.AttachStdin, hasTty: command.Tty };
    const session = new RunSession({ ...created, mayDiscard: true }, { client, io });
    const code = await session.run();
    if (code !== 0 && !command.Tty) io.stderr.write(readOnlyNotice(answer));
    // A node cannot make every anonymous volume read-only. If the command wrote to one, those writes were discarded.
    if (code === 0 && answer.ReadOnlyAnonymous && session.hasDiscarded)
      throw new CliError("the service did not get all writes of the command. To accept that, use --private-writes");
    return code;
  },
});

interface CreatedJob {
  readonly ID: string;
  readonly ReadOnly: readonly string[];
  /** Present if the command must not write to anonymous volumes of its own. */
  readonly ReadOnlyAnonymous?: readonly string[];
}

function readOnlyNotice({ ReadOnly, ReadOnlyAnonymous = [] }: CreatedJob): string {
  const notice = (paths: readonly string[], why: string): string =>
    paths.length === 0
      ? ""
      : `This command has read-only access to ${escapeControls(paths.join(", "))}, because ${why}.\n`;
  return (
    notice(
      ReadOnly.filter((path) => !ReadOnlyAnonymous.includes(path)),
      "a running service writes there. To write, stop that service first, or use --share-data if concurrent writes are safe",
    ) +
    notice(
      ReadOnlyAnonymous,
      "the running service has an anonymous volume there. To write to it, use 'skep service exec'. To write to a copy, use --private-writes",
    )
  );
}
