// `skep compose run`

import { splitCommand } from "../../../base/index.js";
import { serviceOperations } from "../../deploy/decide/operations.js";
import { wholeSpecPrefix, withPayloadIds } from "../../deploy/decide/specs.js";
import { CliError, needsNewerManagers } from "../../errors.js";
import { RunSession } from "../service/run-session.js";
import { deployProject } from "./deploy.js";
import { bodyOf } from "./exec.js";
import type { ComposeCall, runFlags } from "./flags.js";

/** Uses the service as the file describes it now, so a migration can run with the new image before `up`. */
export async function run(call: ComposeCall<typeof runFlags>): Promise<number> {
  const { flags, client, io } = call;
  const [key = "", ...words] = call.args;
  const command = await bodyOf(call, words);
  const entrypoint = flags.entrypoint === undefined ? undefined : splitCommand(flags.entrypoint);
  const replaced = entrypoint?.length === 0 ? { Entrypoint: command.Cmd, Cmd: [] } : { Entrypoint: entrypoint };
  const service = await deployDependencies(key, call);
  if (service === undefined) return 0;
  const { name, spec, auth } = service;
  const { ID } = await client
    .post<{ readonly ID: string }>(`${wholeSpecPrefix}/skep/v1/services/${name}/run-spec`, {
      body: { ...command, ...replaced, ShareData: true, Spec: spec },
      headers: auth === undefined ? {} : { "X-Registry-Auth": auth },
    })
    .catch(needsNewerManagers("compose run"));
  return new RunSession(
    { path: `/skep/v1/runs/${ID}`, hasInput: command.AttachStdin, hasTty: command.Tty },
    { client, io },
  ).run();
}

/** Resolves with the service as `up` would deploy it, or with undefined after a dry run. */
async function deployDependencies(key: string, call: ComposeCall<typeof runFlags>) {
  const { flags, client } = call;
  // Stdout belongs to the command, which may write a dump there.
  const io = { ...call.io, stdout: flags.quiet ? { ...call.io.stderr, write: () => {} } : call.io.stderr };
  if (
    client.address.kind !== "unix" &&
    flags.volume?.some((mount) => /^[./~].*:/.test(mount) && !mount.endsWith(":ro"))
  )
    io.stderr.write(
      "WARNING: files that the command writes to a bind mount stay on its node, and do not reach this machine\n",
    );
  const overrides = new Map(flags.volume ? [[key, { volumes: flags.volume }]] : []);
  const done = await deployProject("run", { ...call, args: [key], io: flags["dry-run"] ? call.io : io }, overrides);
  if (done === undefined) return undefined;
  const { name, oneOffSpec, auth } = serviceOperations(done.plan).find(({ goal }) => goal === "one-off") ?? {};
  if (oneOffSpec === undefined) throw new CliError(`no such service: ${key}`);
  return { name, spec: withPayloadIds(oneOffSpec, done.applied.payloadIds), auth };
}
