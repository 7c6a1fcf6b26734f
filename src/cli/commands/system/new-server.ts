// `skep system restore TARGET ssh://…`: replaces a lost server with a bare host. A second run continues the first.
//
// 1. The old server must be off, because the new one takes over its backups. Nothing is changed before that is settled.
// 2. The host gets Docker Engine and Skep, and then the swarm's state.
// 3. It becomes the saved host, which the CLI uses by default, so that the advice of a later failure reaches it.
// 4. The data is restored, unless the swarm has other nodes: they may have survived, with newer data.

import type { BackupList, Info, Node, RestoredSwarm } from "../../../docker/index.ts";
import type { Client, Query } from "../../client.ts";
import { confirm } from "../../confirm.ts";
import { CliError, ignoreCliError } from "../../errors.ts";
import { defaultListenAddr } from "../../flags/swarm.ts";
import { type Io, warn } from "../../io.ts";
import {
  dnsRecordText,
  findAddress,
  prepareFirstManager,
  reportWebPorts,
  saveHost,
  waitUntilReady,
} from "../../machines/first-manager.ts";
import type { ProvisionFlags } from "../../machines/install.ts";
import { machineAt } from "../../machines/machine.ts";
import { settledMembership } from "../../machines/wait.ts";
import { readSavedHost } from "../../saved-host.ts";
import { restoreAll } from "../backups/restore-all.ts";
import {
  checkReplaced,
  constraintSteps,
  nextStepsText,
  restoredText,
  type TargetOptions,
} from "./restore-from-target.ts";

/** The time that `system restore` waits for the saved host, before it asks whether that server is off. */
const savedHostMs = 5_000;

interface Restore extends TargetOptions {
  readonly flags: ProvisionFlags & {
    readonly yes?: boolean;
    readonly "advertise-addr"?: string;
    readonly "listen-addr"?: string;
  };
  /** The target as a swarm stores it. */
  readonly address: () => string;
  readonly restoreState: (client: Client, query: Query) => Promise<RestoredSwarm>;
  /** Prints the warnings about a restored state. */
  readonly report: (restored: RestoredSwarm, client: Client) => Promise<void>;
}

export async function restoreOnNewServer(url: string, restore: Restore, io: Io): Promise<void> {
  const { flags, isDrill } = restore;
  const machine = machineAt(url, io);
  const client = machine.skep();
  const target = restore.address();
  // A *drill* only rehearses the recovery: the old server keeps running, and keeps its backups.
  const saved = isDrill ? undefined : await backupsOfSavedHost(url, io);
  if (saved?.Target === target && saved.State === "on")
    throw new CliError(
      `${saved.host} is still running, and backs up to that target. Nothing was changed. ` +
        "To rehearse a recovery, add --drill. To move to another server, add it with 'skep node add'.",
    );
  if (!isDrill && !flags.yes && !(await confirm(question(machine.name), io)))
    throw new CliError("Nothing was changed. Power off the lost server, then confirm with --yes.");

  const request = {
    ListenAddr: flags["listen-addr"] ?? defaultListenAddr,
    AdvertiseAddr: flags["advertise-addr"] ?? "",
  };
  const isMember = async () => (await settledMembership(machine, io)).LocalNodeState !== "inactive";
  await prepareFirstManager(machine, request, { flags, isMember }, io);
  const { advertised, forSites } = await findAddress(machine, request, io);
  // If the host already manages a swarm with this backup target, an earlier run has restored the state.
  const earlier = !isDrill && (await settledMembership(machine, io)).ControlAvailable && (await backupsOf(client));
  const isContinued = earlier && earlier.Target === target;
  const restored = isContinued
    ? undefined
    : await restore.restoreState(client, advertised ? { advertiseAddr: advertised } : {});
  const isOnlyNode = (await client.get<readonly Node[]>("/nodes")).length === 1;
  if (restored === undefined) io.stdout.write(`${machine.name} already has the swarm, so its state was not changed.\n`);
  else io.stdout.write(isOnlyNode ? restoredText(restored, io.now()) : nextStepsText(restored, restore, io.now()));
  if (restored) await restore.report(restored, client);

  // A saved host that answers for another swarm is still in use.
  const isOtherSwarm = saved !== undefined && saved.Target !== target;
  const skep = await saveHost(url, isDrill || isOtherSwarm ? "never" : "always", io);
  const { NodeID, NodeAddr } = (await client.get<Info>("/info")).Swarm;
  await waitUntilReady(client, NodeID, io);
  if (isOnlyNode) {
    warn(constraintSteps(restored?.UnmetConstraints ?? []), io);
    await restoreAll({ quiet: false, yes: true }, { client, io });
  }
  if (isOnlyNode && !isDrill) {
    await reportWebPorts(machine, forSites(NodeAddr), io);
    io.stdout.write(
      `\nEach site needs this DNS record, and none for the lost server:\n\n${dnsRecordText(forSites(NodeAddr))}`,
    );
  }
  if (restored) checkReplaced(restored, !isDrill, io);
  else if (earlier && earlier.State !== "on")
    throw new CliError(`the swarm is restored, but its backups are suspended. '${skep} backup init' resumes them`);
  if (!isOnlyNode)
    throw new CliError(
      "no data was restored by this command, because the swarm has other nodes, which may have newer data. " +
        `Once they have joined or are powered off, run '${skep} backup restore --all'`,
    );
}

function question(host: string): string {
  return (
    `WARNING! ${host} will replace the lost server, and take over its backups. ` +
    "If that server is still running, its later writes will be missing, and it will make no more backups.\n" +
    "Is it powered off for good?"
  );
}

/** Undefined: no other host is saved, or it does not answer as a manager. */
async function backupsOfSavedHost(url: string, io: Io) {
  const host = await readSavedHost(io);
  if (host === "" || host === url) return undefined;
  const signal = AbortSignal.timeout(savedHostMs);
  try {
    return { ...(await backupsOf(machineAt(host, io).skep().until(signal))), host };
  } catch (error) {
    return signal.aborted ? undefined : ignoreCliError(error);
  }
}

function backupsOf(client: Client): Promise<BackupList> {
  // No volume has the name "-", so the response has only the target and its state.
  return client.get<BackupList>("/skep/v1/backups", { query: { names: "-" } });
}
