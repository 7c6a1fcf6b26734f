// Looks at the start of an archive before a restore begins, so that a wrong file replaces no data.
import { type ArchiveHead, archiveDoubt, archiveRefusal, readArchiveHead } from "../../../model/index.ts";
import { confirm } from "../../confirm.ts";
import { CliError } from "../../errors.ts";
import { type Io, warn } from "../../io.ts";

type Bytes = AsyncIterable<Uint8Array>;

/** `ask` needs a standard input that does not carry the archive. */
export type Consent = "given" | "ask" | "none";

/** Returns the whole archive. An empty archive needs consent, and at a terminal so does another volume's backup. */
export async function checkArchive(archive: Bytes, volume: string, consent: Consent, io: Io): Promise<Bytes> {
  const { head, whole } = await peek(archive);
  const refusal = head && archiveRefusal(head);
  if (refusal) throw new CliError(refusal);
  const doubt = head && archiveDoubt(head, volume);
  if (doubt === undefined) return whole;
  // A script, which has no terminal, only gets a warning if it restores another volume's backup. That is safe, because
  // the restore keeps the previous data under another name.
  const hasTerminal = consent === "ask" ? io.stdin.isTerminal : io.stderr.isTerminal;
  if (consent === "given" || (!hasTerminal && head?.content === "files")) warn([doubt], io);
  else if (consent === "none" || !(await confirm(`WARNING: ${doubt}.\nReplace the data of ${volume} with it?`, io)))
    throw new CliError(`nothing was restored, because ${doubt}. To restore it anyway, add --yes`);
  return whole;
}

/** Reads the archive's head. An archive without a head is cut short, which the node reports. */
async function peek(archive: Bytes): Promise<{ readonly head: ArchiveHead | undefined; readonly whole: Bytes }> {
  const rest = archive[Symbol.asyncIterator]();
  let start = Buffer.alloc(0);
  let head: ArchiveHead | undefined;
  while (head === undefined) {
    const next = await rest.next();
    if (next.done) break;
    start = Buffer.concat([start, next.value]);
    head = readArchiveHead(start);
  }
  async function* whole(): Bytes {
    yield start;
    yield* { [Symbol.asyncIterator]: () => rest };
  }
  return { head, whole: whole() };
}
