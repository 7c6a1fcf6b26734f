// `skep system restore`: makes a swarm from a file of `system backup`, or from a backup target.

import type { AccessCredential, RestoredSwarm } from "../../../docker/index.ts";
import type { Client, Query } from "../../client.ts";
import { type CommandContext, verb } from "../../command.ts";
import { CliError, hasCode, ignoreCliError } from "../../errors.ts";
import { text, toggle } from "../../flags/basic.ts";
import { listenAddress } from "../../flags/swarm.ts";
import { type Io, warn } from "../../io.ts";
import { provisionFlags } from "../../machines/install.ts";
import { withSlowNotice } from "../../slow-notice.ts";
import { fileFailure, readTextFile } from "../../text-file.ts";
import { snapshotFlags, snapshotQuery } from "../backups/snapshot-flags.ts";
import { readKey } from "../swarm/unlock.ts";
import { confirmDrill, drillNotice } from "./drill.ts";
import { keyHeader, readKeyFile } from "./key-file.ts";
import { checkReplaced, isBackupTarget, nextStepsText, prepareRestoreFromTarget } from "./restore-from-target.ts";

const targetFlagNames = ["at", "env-file", "recovery-key-file", "replace", "snapshot"] as const;

const hostFlags = {
  ...provisionFlags,
  yes: toggle("With a host argument: confirm that the lost server is powered off", { short: "y" }),
};

const restoreFlags = {
  ...snapshotFlags,
  ...hostFlags,
  drill: toggle(
    "Restore as a disaster recovery drill: services run with their real secrets, but scheduled jobs, " +
      "webhooks, certificate requests and backups are disabled",
  ),
  replace: toggle(
    "Take over the TARGET and continue the backups, and mark the original swarm as replaced, " +
      "so that its manager starts no task with data if it boots again",
  ),
  "env-file": text("File of environment variables with the credentials for the backup target", { offers: "files" }),
  "recovery-key-file": text("To restore from a TARGET: file with the recovery key from 'skep backup init'", {
    offers: "files",
  }),
  "advertise-addr": text('Advertised address (format: "<ip|interface>[:port]")'),
  "data-path-addr": text('Address or interface to use for data path traffic (format: "<ip|interface>")'),
  "key-file": text("To restore a FILE: file with its encryption key, or with the swarm's unlock key", {
    offers: "files",
  }),
  "listen-addr": listenAddress('Listen address (format: "<ip|interface>[:port]")'),
};

export const restore = verb({
  name: "restore",
  use: "[OPTIONS] FILE | TARGET [ssh://[USER@]HOST]",
  about: "Restore a swarm from a file or a backup target, with this node as its only manager",
  examples: [
    {
      about: "Restore a file created by 'skep system backup'",
      command: "skep system restore --key-file state.key --advertise-addr 10.0.0.1 state.backup",
    },
    {
      about:
        "Replace a lost server: install Skep on a new host, restore the swarm and its data, and continue the backups",
      command:
        "skep system restore --env-file keys.env --recovery-key-file recovery.key s3:https://s3.example.com/acme ssh://root@203.0.113.9",
    },
  ],
  args: { min: 1, max: 2 },
  hostArgumentAt: 1,
  offers: "files",
  flags: restoreFlags,
  async run({ flags, args: [file = "", url], client, io }) {
    const hostFlag = Object.keys(hostFlags).find((name) => name in flags);
    if (url === undefined && hostFlag !== undefined) throw new CliError(`--${hostFlag} requires an ssh:// argument`);
    const isDrill = flags.drill === true;
    if (isDrill) await confirmDrill({ client, io });
    const query = {
      drill: isDrill ? "true" : undefined,
      advertiseAddr: flags["advertise-addr"],
      dataPathAddr: flags["data-path-addr"],
      listenAddr: flags["listen-addr"],
    };
    const { "key-file": keyFile, "env-file": envFile, "recovery-key-file": recoveryKeyFile } = flags;
    if (
      (await isBackupTarget(file, io)) ||
      (targetFlagNames.some((name) => flags[name] !== undefined) && !(await io.exists(file)))
    ) {
      const replaces = flags.replace === true || (url !== undefined && !isDrill);
      const options = {
        isDrill,
        target: file,
        envFile,
        recoveryKeyFile,
        query: { ...query, replace: replaces ? "true" : undefined, ...snapshotQuery(flags, io.now()) },
      };
      // `backup init` reads the recovery key from --key-file.
      const isRecoveryKey = keyFile !== undefined && (await holdsRecoveryKey(keyFile, io));
      const keys = isRecoveryKey ? { recoveryKeyFile: recoveryKeyFile ?? keyFile } : {};
      const { address, send } = await prepareRestoreFromTarget({ ...options, ...keys }, io);
      const restoreState = (to: Client, more: Query = {}) =>
        withUnlockKey((headers) => send(to, headers, more), isRecoveryKey ? undefined : keyFile, io);
      const report = async ({ Warnings = [] }: RestoredSwarm, to: Client): Promise<void> => {
        io.stderr.write(drillNotice(isDrill));
        warn(Warnings, io);
        await warnOfCredentials({ client: to, io });
      };
      if (url !== undefined) {
        const { restoreOnNewServer } = await import("./new-server.ts");
        return await restoreOnNewServer(url, { ...options, address, flags, restoreState, report }, io);
      }
      const restored = await restoreState(client);
      io.stdout.write(nextStepsText(restored, options, io.now()));
      await report(restored, client);
      return checkReplaced(restored, replaces, io);
    }
    if (url !== undefined) throw new CliError(`a host argument requires a backup target, but ${file} is a file`);
    const given = targetFlagNames.find((name) => flags[name] !== undefined);
    if (given) throw new CliError(`--${given} only applies when restoring from a backup target, but ${file} is a file`);
    const nodeId = await withUnlockKey((headers) => upload({ file, client, io, query, headers }), keyFile, io);
    io.stdout.write(
      `Swarm restored: current node (${nodeId}) is now its only manager.\n\n` +
        "Workers reconnect if this node has the address of a former manager. Otherwise they must join again.\n" +
        "The join tokens are new. To add a manager, run 'skep swarm join-token manager' and follow the instructions.\n",
    );
    io.stderr.write(drillNotice(isDrill));
    await warnOfCredentials({ client, io });
  },
});

/** Asks for the key only if the backup needs one. */
async function withUnlockKey<T>(
  send: (headers: Readonly<Record<string, string>>) => Promise<T>,
  keyFile: string | undefined,
  io: Io,
): Promise<T> {
  const known = keyFile === undefined ? {} : { [keyHeader]: await readKeyFile(keyFile, io) };
  return send(known).catch(async (error: unknown) => {
    if (!hasCode(error, "needs-unlock-key")) throw error;
    const key = await readKey(io);
    if (key === "") throw error;
    return send({ [keyHeader]: key });
  });
}

async function holdsRecoveryKey(file: string, io: Io): Promise<boolean> {
  return (await readTextFile(file, io).catch(fileFailure(file))).includes("SKEPKEY-");
}

/** Names the credentials that the restore has suspended. */
async function warnOfCredentials({ client, io }: CommandContext): Promise<void> {
  const all = await client.get<readonly AccessCredential[]>("/skep/v1/access").catch(ignoreCliError);
  const names = (all ?? [])
    .filter(({ Expired, Suspended }) => Suspended && !Expired)
    .map(({ Name }) => Name)
    .sort();
  if (names.length === 0) return;
  io.stderr.write(
    "WARNING: these credentials are suspended, because they may have been revoked after the backup: " +
      `${names.join(", ")}\nCheck their rights with 'skep access ls'. Then run 'skep access update --resume NAME', ` +
      "or 'skep access revoke NAME'.\n" +
      "Their clients still connect to the old managers' addresses. " +
      "If the addresses have changed, create new credentials.\n",
  );
}

interface Upload extends CommandContext {
  readonly file: string;
  readonly query: Readonly<Record<string, string | undefined>>;
  readonly headers: Readonly<Record<string, string>>;
}

async function upload({ file, client, io, query, headers }: Upload): Promise<string> {
  const chunks = await io.openFile(file).catch(fileFailure(file));
  const restored = client.post<string>("/skep/v1/restore", { upload: chunks, query, headers });
  return withSlowNotice("the swarm to come up", restored, io);
}
