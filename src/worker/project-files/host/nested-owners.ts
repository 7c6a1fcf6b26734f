// Nested synced directories share files, and whichever sync comes first writes them. This gives each shared file to the
// non-root user with the highest rank.

import { isWithin, sentRootName, withParents } from "../../../model/index.ts";
import { isSameOwner, outranks, type User } from "../ownership.ts";
import { createdMode } from "./created.ts";
import { birthOf, type PathRecords, type SyncRecord } from "./records.ts";
import { Tree } from "./tree.ts";

interface Synced {
  readonly path: string;
  readonly owner: User;
  /** The absolute paths of its project files. */
  readonly files: ReadonlySet<string>;
}

/** `mayHaveInner`: a directory inside `path` may have been synced first. That costs a lookup for each file. */
export async function settleNestedOwners(
  records: PathRecords<SyncRecord>,
  path: string,
  owner: User,
  mayHaveInner: boolean,
): Promise<void> {
  if (!isRanked(owner)) return;
  const outer = await readAll(records, withParents(path).slice(1));
  const [own] = outer.length > 0 || mayHaveInner ? await readAll(records, [path]) : [];
  if (own === undefined) return;
  const inner = mayHaveInner
    ? await readAll(
        records,
        [...own.files].filter((file) => file !== path),
      )
    : [];
  // The highest rank comes first: a writer outranks a reader, and among equals the older task wins.
  const ranked = [...outer, own, ...inner].sort(
    (a, b) => Number(outranks(b.owner, a.owner)) - Number(outranks(a.owner, b.owner)),
  );
  for (const [at, winner] of ranked.entries()) {
    await using tree = new Tree(path, winner.owner, () => createdMode);
    // The files of `path` for which no directory with a higher rank competes.
    const won = [...own.files].filter((file) => ranked.find(({ files }) => files.has(file)) === winner);
    // A new file gets the owner of its directory, so a loser can own files that its own sync never had.
    for (const loser of ranked.slice(at + 1).filter((each) => !isSameOwner(each.owner, winner.owner)))
      for (const file of won.filter((each) => isWithin(each, loser.path)))
        await tree.takeFrom(loser.owner, sentRootName + file.slice(path.length));
    await tree.flush();
  }
}

async function readAll(records: PathRecords<SyncRecord>, paths: readonly string[]): Promise<readonly Synced[]> {
  const found: Synced[] = [];
  for (const path of paths) {
    const record = await records.read(path);
    // Another birth time means that the record is about an earlier directory at this path.
    if (!record?.owner || !isRanked(record.owner) || record.birth !== (await birthOf(path))) continue;
    found.push({
      path,
      owner: record.owner,
      files: new Set(record.base.map(([name]) => path + name.slice(sentRootName.length))),
    });
  }
  return found;
}

/** Whether the user competes for shared files. Root does not, because a first sync takes them from root anyway. */
function isRanked({ seniority, role }: User): boolean {
  return seniority !== undefined && role !== "root reader" && role !== "root writer";
}
