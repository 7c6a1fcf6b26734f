// The figures and the next steps that all problems of a disk share.
//
// A message ranks everything on that disk, and says how much nothing explains. The first step fits the largest part, so
// a small volume is never the suspect on a disk that something else has filled.

import { escapeControls, shellQuote } from "../../../base/index.ts";
import type { DiskSpace, DiskUser } from "../../../gen/skep/v1/dispatcher.ts";
import type { Node } from "../../../gen/skep/v1/objects.ts";
import { type DiskUserKind, diskDirectoryText, diskUse, type MeasuredDisk, nodeName } from "../../../model/index.ts";
import { sizeText } from "../names.ts";
import type { ProblemReport, SwarmFacts } from "./kind.ts";

const namedMax = 3;
/** A message names only those that take at least this share of the used space. */
const namedShareMin = 0.01;

export interface DiskWords {
  /** ` The disk is 94% full, with 191 MiB left.` Empty: the leader has no report. */
  readonly fill: string;
  /** ` Largest users: volume db (1.8 GiB), images (600 MiB). Unexplained: 40 MiB.` Empty: they are not measured yet. */
  readonly users: string;
  readonly remedies: ProblemReport["remedies"];
}

/** `cause` is the problem's text, which names the disk by its directory. Of several such disks, the fullest counts. */
export function diskWords(node: Node, swarm: SwarmFacts, cause: string): DiskWords {
  const { disks = [], measured } = swarm.diskContentsOf?.(node.id) ?? {};
  const named = disks.filter((disk) => cause.includes(`${diskDirectoryText(disk)} `));
  const [disk] = named.sort((a, b) => diskUse(b).percent - diskUse(a).percent);
  const content = measured?.find(({ path }) => path === disk?.path);
  const fill = disk ? ` ${figuresOf(disk)}.` : "";
  const look = `'docker system df', 'df -h' and 'df -i' on ${nodeName(node)}`;
  if (!disk || !content) return { fill, users: "", remedies: [look] };
  const key = diskUse(disk).of === "inodes" ? "files" : "bytes";
  const { largest, unexplained } = ranked(content, key);
  const amount = (value: number): string => (key === "files" ? value.toLocaleString("en-US") : sizeText(value));
  const list = largest.map((each) => `${titleOf(each)} (${each.isPartial ? "over " : ""}${amount(each[key])})`);
  const [first] = largest;
  // The largest user is blamed only if it takes at least as much as what nothing explains.
  const suspect = first && first[key] >= unexplained ? first : undefined;
  const known = first ? [`${key === "files" ? "Most files" : "Largest users"}: ${list.join(", ")}.`] : [];
  const rest = `Unexplained: ${amount(unexplained)}${key === "files" ? " files" : ""}.`;
  const isPrunable = key === "bytes" && content.prunableBytes > namedShareMin * content.usedBytes;
  const freed = isPrunable ? [`A volume prune would free ${sizeText(content.prunableBytes)}.`] : [];
  const search = `'du -xh${key === "files" ? " --inodes" : ""} -d 3 DIRECTORY' on ${nodeName(node)}, for the mount point that 'df ${shellQuote(disk.path)}' shows`;
  const [step = search, ...more] = suspect ? stepsFor(suspect, node, swarm) : [];
  const prune = isPrunable ? [`'skep volume prune --node ${nodeName(node)}'`] : [];
  // The webhook shows only the first remedy. If a volume is the suspect, a prune comes first.
  const [head = look, ...tail] = suspect?.kind === "volume" ? [...prune, step, ...more] : [step, ...more, ...prune];
  return {
    fill,
    users: ` ${[...(suspect ? [...known, rest] : [rest, ...known]), ...freed].join(" ")}`,
    remedies: [head, ...tail, look],
  };
}

function figuresOf(disk: DiskSpace): string {
  const space = diskUse({ ...disk, usedInodesShare: 0 }).percent;
  const { percent, of } = diskUse(disk);
  const inodes = of === "inodes" ? `, and ${Math.round(percent)}% of its inodes are in use` : "";
  return `The disk is ${Math.round(space)}% full, with ${sizeText(disk.freeBytes)} left${inodes}`;
}

function ranked({ users, usedBytes, usedInodes, restBytes, restFiles }: MeasuredDisk, key: "bytes" | "files") {
  const [used, rest] = key === "files" ? [usedInodes, restFiles] : [usedBytes, restBytes];
  const large = users.filter((each) => each[key] > namedShareMin * used).sort((a, b) => b[key] - a[key]);
  const explained = users.reduce((sum, each) => sum + each[key], rest);
  return { largest: large.slice(0, namedMax), unexplained: Math.max(0, used - explained) };
}

function titleOf({ kind, name }: DiskUser): string {
  const titles: Readonly<Record<DiskUserKind, string>> = {
    volume: `volume ${name}`,
    directory: `directory ${name}`,
    anonymous: name ? `anonymous volumes of ${name}` : "unused anonymous volumes",
    layers: `container files of ${name}`,
    logs: `logs of ${name}`,
    images: "images",
    "build cache": "build cache",
    skep: "Skep's directory",
  };
  return escapeControls(titles[kind as DiskUserKind] ?? kind);
}

/** The next steps for what fills the disk. None of them deletes anything. */
function stepsFor({ kind, name, container }: DiskUser, node: Node, { view }: SwarmFacts): readonly string[] {
  const host = nodeName(node);
  const isMovable = view.table("volume").get(name)?.home === node.id && view.table("node").size > 1;
  const move = isMovable ? [`'skep volume move ${shellQuote(name)} NODE'`] : [];
  const search = `'du -xh -d 2 ${shellQuote(name)}' on ${host}`;
  const ofEngine = [`'docker system df -v' on ${host}`];
  const steps: Readonly<Record<DiskUserKind, readonly string[]>> = {
    volume: [`'skep volume ls --node ${host}' to see what fills the disk`, ...move],
    directory: [search, ...move],
    anonymous: ofEngine,
    layers: [`'docker diff ${shellQuote(container)}' on ${host} to see what it has written`],
    logs: [`'docker logs --tail 20 ${shellQuote(container)}' on ${host} to see what it logs`],
    images: ofEngine,
    "build cache": ofEngine,
    skep: [search],
  };
  return steps[kind as DiskUserKind] ?? [];
}
