// Keeps a stack's services with the folders that hold their data. `./data` has another path in each checkout, so a
// deploy from a colleague's folder or from CI would otherwise start the database empty.

import { shellQuote } from "../../../base/index.js";
import type { Stack } from "../../../compose/index.js";
import type { FolderContent, Service, ServiceSpec } from "../../../docker/index.js";
import { isBindFolder, isFolderPath, isVolumeName, isWithin } from "../../../model/index.js";
import type { Client } from "../../client.js";
import type { CommandContext } from "../../command.js";
import { CliError, hasCode } from "../../errors.js";
import { fetchVolumeRecords } from "../node/plan.js";
import { warn } from "../volumes/words.js";
import { dataMountsOf, type FolderChange, folderChanges, judgeFolderChange } from "./folder-changes.js";
import { withContainer } from "./specs.js";

/** `members`: the stack's services in the swarm. @throws CliError if a service would leave its data */
export async function withKeptFolders<S extends Stack>(
  stack: S,
  members: readonly Service[],
  { client, world }: CommandContext,
): Promise<S> {
  const sourcesOf = (spec: ServiceSpec) => dataMountsOf(spec).map(({ Source = "" }) => Source);
  const present = new Set(members.flatMap(({ Spec }) => sourcesOf(Spec)));
  const wanted = new Set(stack.services.flatMap(({ spec }) => sourcesOf(spec)));
  if (![...present, ...wanted].some(isBindFolder)) return stack;
  const records = await fetchVolumeRecords(client);
  const kept = await keptFolders(folderChanges(stack, members, records), client);
  const converted = records.filter(({ ConvertedTo }) => ConvertedTo).map(({ Name }) => Name);
  const known = new Set([...present, ...kept.keys(), ...converted]);
  const [added] = [...wanted].filter((path) => stack.folders.has(path) && !known.has(path));
  warn([...[...kept.values()].map(keptText), ...(added ? [addedText(added)] : [])], world);
  if (kept.size === 0) return stack;
  return {
    ...stack,
    services: stack.services.map((service) => ({ ...service, spec: withSources(service.spec, kept) })),
  };
}

/** By the path in the file. */
async function keptFolders(
  changes: readonly FolderChange[],
  client: Client,
): Promise<ReadonlyMap<string, FolderChange>> {
  const contentOf = await inspectFolders(
    changes.flatMap(({ from, to }) => [from, to]),
    client,
  );
  const kept = new Map<string, FolderChange>();
  const refusal = (text: string) => new CliError(`${text}\nNothing was changed.`);
  // A service comes after its pre_start steps, and should give its name to the messages.
  for (const change of changes.toReversed()) {
    const { service, from, to } = change;
    const verdict = judgeFolderChange(change, [contentOf(from), contentOf(to)]);
    if (typeof verdict === "object") throw refusal(verdict.refusal);
    if (verdict === "change") continue;
    const other = kept.get(to)?.from ?? from;
    if (other !== from)
      throw refusal(
        `${service.origin}: the data of ${to} may be in ${from} or in ${other}. Write the right path into the file.`,
      );
    if (!kept.has(to)) kept.set(to, change);
  }
  return kept;
}

async function inspectFolders(names: readonly string[], client: Client): Promise<(name: string) => FolderContent> {
  const Names = [...new Set(names)].filter(
    (name) => (isFolderPath(name) || isVolumeName(name)) && !name.includes("{{"),
  );
  const ask = () =>
    client.post<readonly FolderContent[]>("/skep/v1/folders/inspect", { body: { Names } }).catch((error: unknown) => {
      // Without an answer, each service keeps its folder. @compat 0.4
      if (hasCode(error, "unknown-route")) return [];
      throw error;
    });
  const found = Names.length === 0 ? [] : await ask();
  return (Name) => found.find((each) => each.Name === Name) ?? { Name, Content: "unknown" };
}

/** Readers follow the writer, also those that mount only a part of its folder. */
function withSources(spec: ServiceSpec, kept: ReadonlyMap<string, FolderChange>): ServiceSpec {
  const Mounts = spec.TaskTemplate.ContainerSpec?.Mounts?.map((mount) => {
    const { Source = "" } = mount;
    const change = kept.get(Source) ?? [...kept.values()].find(({ to }) => isWithin(Source, to));
    return change ? { ...mount, Source: change.from + Source.slice(change.to.length) } : mount;
  });
  return Mounts ? withContainer(spec, { Mounts }) : spec;
}

function keptText({ service, from, to }: FolderChange): string {
  return `${service.name} keeps its data in ${from}, and does not get ${to}. Do not delete that folder. 'skep volume convert ${shellQuote(from)}' makes the data independent of any checkout.`;
}

function addedText(path: string): string {
  return `the folder ${path} cannot move to another node, and is lost if someone deletes the project. 'skep volume convert ${shellQuote(path)}' turns it into a named volume.`;
}
