// `skep service run`: runs a command in a fresh task. Its defaults are those of `docker compose run --rm`.

import { escapeControls } from "../../../base/index.js";
import { segment } from "../../client.js";
import { verb } from "../../command.js";
import { CliError, needsNewerManagers } from "../../errors.js";
import { text, toggle } from "../../flags/basic.js";
import { commandBody, commandFlags } from "./exec.js";
import { RunSession } from "./run-session.js";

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
    "share-data": toggle("Allow the command to write to volumes and bind mounts that running tasks also write to"),
    ...commandFlags,
  },
  async run({ flags, args: [service = "", ...words], client, io }) {
    if (service === "") throw new CliError("the service name must not be empty");
    const command = await commandBody(flags, words, io);
    const { entrypoint } = flags;
    const replaced =
      entrypoint === "" ? { Entrypoint: command.Cmd, Cmd: [] } : { Entrypoint: entrypoint && [entrypoint] };
    const body = { ...command, ...replaced, ShareData: flags["share-data"] };
    const { ID, ReadOnly } = await client
      .post<{ readonly ID: string; readonly ReadOnly: readonly string[] }>(
        `/skep/v1/services/${segment(service)}/run`,
        { body },
      )
      .catch(needsNewerManagers("service run"));
    if (command.Tty) io.stderr.write(readOnlyNotice(ReadOnly));
    const created = { path: `/skep/v1/runs/${ID}`, hasInput: command.AttachStdin, hasTty: command.Tty };
    const code = await new RunSession({ ...created, mayDiscard: true }, { client, io }).run();
    if (code !== 0 && !command.Tty) io.stderr.write(readOnlyNotice(ReadOnly));
    return code;
  },
});

function readOnlyNotice(paths: readonly string[]): string {
  if (paths.length === 0) return "";
  return (
    `This command has read-only access to ${escapeControls(paths.join(", "))}, because a running service ` +
    "writes there. To write, stop that service first, or use --share-data if concurrent writes are safe.\n"
  );
}
