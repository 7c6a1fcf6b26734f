// Shortens a long list of a project's external volumes. A name in it keeps a removal from deleting that volume, so it is
// forgotten only once every node has said that it has no such volume, and nothing in the store may bring one back.

import type { Project } from "../../../gen/skep/v1/projects.ts";
import { type NodeVolumes, namesVolume, parseCopyName } from "../../../model/index.ts";
import { LeaderLoop, type LoopModules, type RowChange, type View } from "../../../store/index.ts";
import { updateProject } from "./record.ts";
import { externalBytesMax, externalBytesOf, mountedVolumesOf } from "./volumes.ts";

/** A shorter list is not worth a question to every node. */
const longBytes = externalBytesMax / 16;
const periodMs = 60_000;

export class ExternalVolumeReaper extends LeaderLoop<LoopModules & { readonly volumes: Pick<NodeVolumes, "list"> }> {
  readonly tables = ["project"] as const;

  override onChanges(changes: readonly RowChange[]): void {
    if (changes.some(({ table, row }) => table === "project" && row && isLong(row))) this.wakeup.notify();
  }

  async work(): Promise<number | void> {
    const { store, writer, volumes } = this.modules;
    // The next check is scheduled already, so the nodes are asked at most once in each period.
    if (this.isTimerSet) return;
    const long = [...store.table("project").all()].filter(isLong);
    if (long.length === 0) return;
    // A name that is in use now may get its volume after the node has answered.
    const unused = long.map((project) => [project.id, unusedIn(store, project)] as const);
    const answers = unused.some(([, names]) => names.size > 0) ? await volumes.list({}) : [];
    // No name is forgotten unless every node has answered.
    if (answers.length === 0 || answers.some(({ unanswered }) => unanswered)) return periodMs;
    const copies = answers.flatMap(({ copies = [] }) => copies);
    const present = new Set(copies.flatMap(({ name }) => [name, parseCopyName(name)?.volume ?? name]));
    // A name may be a template, such as `data-{{.Task.Slot}}`, which stands for several volumes.
    const exists = (source: string): boolean =>
      source.includes("{{") ? present.values().some((name) => namesVolume(source, name)) : present.has(source);
    for (const [id, names] of unused)
      await writer.update((tx) =>
        updateProject(tx, id, (project) => {
          const gone = unusedIn(tx, project).intersection(names);
          return {
            ...project,
            externalVolumes: project.externalVolumes.filter((each) => !gone.has(each) || exists(each)),
          };
        }),
      );
    return periodMs;
  }
}

const isLong = (project: Project): boolean => externalBytesOf(project) > longBytes;

/** The external volumes that the file does not declare, no revision mounts, and that have neither a home nor a backup. */
function unusedIn(view: View, { id, externalVolumes, declared }: Project): ReadonlySet<string> {
  const specs = Array.from(view.table("revision").by("stack", id), ({ spec }) => spec);
  const used = new Set([
    ...(declared?.volumes.map(({ name }) => name) ?? []),
    ...specs.flatMap((spec) => mountedVolumesOf(spec, "external")),
  ]);
  const isKnown = (name: string) => view.table("volume").get(name) ?? view.table("backup").get(name);
  return new Set(externalVolumes.filter((name) => !used.has(name) && !isKnown(name)));
}
