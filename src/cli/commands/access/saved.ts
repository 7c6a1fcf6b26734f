// Waits until the backup target has a revocation, which is already in effect in the swarm.
import type { BackupList } from "../../../docker/index.ts";
import { stateId } from "../../../model/index.ts";
import type { CommandContext } from "../../command.ts";
import { ignoreCliError } from "../../errors.ts";
import { warn } from "../../io.ts";
import { withSlowNotice } from "../../slow-notice.ts";

const pollMs = 200;
/** @limit Access: time that `access revoke`, `access update` and `secret rotate` wait for the backup target */
const waitMs = 60_000;
const running = "the backup is still running, see 'skep backup ls'";

export async function awaitSavedRevocation(context: CommandContext): Promise<void> {
  const { io } = context;
  let reason = await whyUnsaved(context);
  const wait = async (): Promise<void> => {
    for (const endMs = io.monotonic() + waitMs; reason === running && io.monotonic() < endMs;) {
      await io.sleep(pollMs);
      reason = await whyUnsaved(context);
    }
  };
  if (reason === running) await withSlowNotice("the backup target to store the change", wait(), io);
  if (reason) warn([`until the swarm's state is backed up, a restore would not know of this change: ${reason}`], io);
}

async function whyUnsaved({ client }: CommandContext): Promise<string | undefined> {
  const options = { query: { names: stateId }, headers: { "Skep-Consistency": "linearizable" } };
  // The user may have revoked the credential in use.
  const list = await client.get<BackupList>("/skep/v1/backups", options).catch(ignoreCliError);
  const state = list?.Backups.find(({ Name }) => Name === stateId);
  if (state?.RevocationRequest === undefined || list?.State === "off") return undefined;
  if (list?.State === "suspended") return "backups are suspended, and 'skep backup init' resumes them";
  return state.Answered >= state.RevocationRequest ? `the backup failed, and will be retried: ${state.Error}` : running;
}
