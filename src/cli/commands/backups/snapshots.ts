// `skep backup snapshots`
import type { SnapshotInfo } from "../../../docker/index.ts";
import { isCheckoutId, shortSnapshotId, snapshotTime, stateId } from "../../../model/index.ts";
import { verb } from "../../command.ts";
import { toggle } from "../../flags/basic.ts";
import { listFormat } from "../../flags/shared.ts";
import { type Listing, renderListing } from "../../format.ts";
import { humanSize } from "../volumes/words.ts";
import { backupsOfProject, listSnapshots } from "./projects.ts";

export const snapshots = verb({
  name: "snapshots",
  use: "[OPTIONS] [VOLUME|PROJECT]",
  about: "List the backup snapshots of a volume or project (default: those of the swarm state)",
  args: { min: 0, max: 1 },
  offers: { names: ["volume"] },
  flags: { format: listFormat, quiet: toggle("Only display IDs", { short: "q" }) },
  async run({ flags: { format, quiet = false }, args: [id = stateId], client, io }) {
    const ofProject = (await backupsOfProject(id, client))?.filter((name) => !isCheckoutId(name));
    const rows: Row[] = [];
    for (const Volume of ofProject ?? [id]) {
      const { Snapshots, Latest } = await listSnapshots(Volume, { client, io });
      rows.push(...Snapshots.map((each) => ({ ...each, Volume, isLatest: each.ID === Latest })));
    }
    const more = [rows.some(({ Releases }) => Releases) && "Release", ofProject && "Volume"].flatMap(
      (name) => name || [],
    );
    io.stdout.write(renderListing(listing(more), rows, { format, quiet }));
  },
});

type Row = SnapshotInfo & { readonly Volume: string; readonly isLatest: boolean };

/** `more`: the columns that only some lists need. */
function listing(more: readonly string[]): Listing<Row> {
  return {
    typeName: "*backup.snapshotContext",
    headers: {
      ID: "ID",
      Time: "TIME",
      Generation: "GENERATION",
      Kind: "KIND",
      Size: "SIZE",
      Node: "NODE",
      State: "STATE",
      Release: "RELEASE",
      Volume: "VOLUME",
    },
    table: ["ID", "Time", "Generation", "Kind", "Size", "Node", "State", ...more]
      .map((name) => `{{.${name}}}`)
      .join("\t"),
    quiet: "{{.ID}}",
    columns: (each) => ({
      ID: () => shortSnapshotId(each.ID),
      Time: () => snapshotTime(Date.parse(each.Time)),
      Generation: () => (each.Kind === "local" ? "" : String(each.Generation)),
      Kind: () => each.Kind,
      Size: () => (each.Kind === "local" ? "" : humanSize(each.Size)),
      Node: () => each.Hostname,
      State: () => (each.isLatest ? "latest" : each.Unconfirmed ? "unconfirmed" : ""),
      Release: () => each.Releases?.join() ?? "",
      Volume: () => each.Volume,
    }),
  };
}
