// Finds the mounts that a deploy would take away from a folder with data, and decides what happens to each. Pure.

import { shellQuote } from "../../../base/index.js";
import type { Stack, StackService } from "../../../compose/index.js";
import type { FolderContent, Mount, Service, ServiceSpec, VolumeRecord } from "../../../docker/index.js";
import { bringsSettings, holdsData, isBindFolder, isWithin } from "../../../model/index.js";

export interface FolderChange {
  /**
   * `checkout`: the file has the same path, in another folder. `deeper`: the new folder lies in the old one, or beside
   * it with the stack's name at its end. `volume`: a volume takes the folder's place. `converted`: a folder takes the
   * place of the volume that was made from a folder.
   */
  readonly kind: "checkout" | "deeper" | "volume" | "converted";
  readonly service: StackService;
  readonly from: string;
  readonly to: string;
  /** False: the service that wrote `from` was removed. */
  readonly isMounted: boolean;
}

export type FolderVerdict = "keep" | "change" | { readonly refusal: string };

/** `members`: the stack's services in the swarm. */
export function folderChanges(
  stack: Stack,
  members: readonly Service[],
  records: readonly VolumeRecord[],
): readonly FolderChange[] {
  const names = new Set(stack.services.map(({ name }) => name));
  const renamed = members.filter(({ Spec }) => !names.has(Spec.Name ?? ""));
  const named = new Set(stack.services.flatMap(({ spec }) => dataMountsOf(spec).map(({ Source }) => Source)));
  return stack.services.flatMap((service) => {
    const present = members.find(({ Spec }) => Spec.Name === service.name);
    const earlier = (present ? [present] : renamed).flatMap(({ Spec }) => dataMountsOf(Spec));
    const left = records.filter(({ FormerService, Home }) => !present && Home && FormerService === service.name);
    return dataMountsOf(service.spec).flatMap(({ Source: to = "", Target }) => {
      if (earlier.some(({ Source }) => Source === to) || left.some(({ Name }) => Name === to)) return [];
      const places = [
        ...earlier.map(({ Source = "", Target: target }) => ({
          from: Source,
          isMounted: true,
          isSameTarget: target === Target,
        })),
        ...left.map(({ Name }) => ({ from: Name, isMounted: false, isSameTarget: false })),
      ];
      return places.flatMap(({ from, isMounted, isSameTarget }) => {
        const kind = kindOf(stack, from, to) ?? (isSameTarget && present ? kindOfSwap(records, from, to) : undefined);
        if (kind === "deeper" && isMounted && !isSameTarget) return [];
        return kind === undefined || named.has(from) ? [] : { kind, service, from, to, isMounted };
      });
    });
  });
}

export function judgeFolderChange(
  { kind, service, from, to, isMounted }: FolderChange,
  [old, next]: readonly [FolderContent, FolderContent],
): FolderVerdict {
  const refuse = (text: string, ...remedies: readonly string[]) => ({
    refusal: [`${service.origin}: ${text}. Choose one:`, ...remedies].join("\n  - "),
  });
  const mayHaveData = old.Content === "files" || old.Content === "unknown";
  const startsEmpty = `${service.name} would start empty, because its data is in ${from} and not in ${to}`;
  const convert = `keep the data in a named volume: 'skep volume convert ${shellQuote(from)}'`;
  const isNew = next.Content === "missing" || next.Content === "unknown";
  switch (kind) {
    case "checkout":
      // A folder that has vanished is kept too, so that the task waits for its data.
      if (next.Content !== "files") return isMounted || mayHaveData ? "keep" : "change";
      if (!mayHaveData || old.RealPath === next.RealPath) return "change";
      return refuse(
        `${service.name} has its data in ${from}, but ${to} holds files too`,
        `to keep the present data, deploy from its checkout, or write ${from} into the file`,
        `to switch to the other files, stop ${service.name}, and rename ${from}`,
        "if the files come with the project, mount them read-only",
      );
    case "deeper":
      if (!mayHaveData || !isNew) return "change";
      return refuse(
        startsEmpty,
        `stop ${service.name}, and move its files into ${to}`,
        convert,
        `to start empty, make the folder ${to} on its node`,
      );
    case "volume":
      if (!mayHaveData || !isNew) return "change";
      return refuse(
        startsEmpty,
        `keep the data: 'skep volume convert ${shellQuote(from)} ${to}'`,
        `to start empty, run 'skep service rm ${service.name}' first`,
      );
    case "converted":
      return refuse(
        `the data of ${service.name} is now in the volume ${from}, and not in ${to}`,
        "mount that volume in the file",
        `to give it up, run 'skep service rm ${service.name}' first`,
      );
    default:
      return kind satisfies never;
  }
}

/** The folders and plain volumes that a service writes. */
export function dataMountsOf({ TaskTemplate }: ServiceSpec): readonly Mount[] {
  return (TaskTemplate.ContainerSpec?.Mounts ?? []).filter(
    ({ Type, Source = "", Target = "", ReadOnly, VolumeOptions }) => {
      const { Name = "local", Options } = VolumeOptions?.DriverConfig ?? {};
      const isLocal = Type === "bind" || (Type === "volume" && Name === "local" && !Options);
      return isLocal && !ReadOnly && holdsData(Source) && !bringsSettings(Target);
    },
  );
}

function kindOf({ folders, name }: Stack, from: string, to: string): FolderChange["kind"] | undefined {
  const end = folders.get(to);
  if (!isBindFolder(from) || isWithin(from, to)) return undefined;
  // The earlier path of ./db/data also ends with /data.
  const [longest] = [...folders.values()].filter((each) => from.endsWith(each)).sort((a, b) => b.length - a.length);
  if (end !== undefined && end === longest) return "checkout";
  const stem = to.endsWith(`-${name}`) ? (end ?? to).slice(0, -name.length - 1) : undefined;
  if (stem && longest === undefined && (from.endsWith(stem) || from.endsWith(`${stem}/${name}`))) return "deeper";
  const parent = end?.replace(/\/[^/]*$/, "");
  return isWithin(to, from) || (parent && longest === undefined && from.endsWith(parent)) ? "deeper" : undefined;
}

/** Tells a swap between a folder and a volume. The leader itself refuses the very folder that was converted. */
function kindOfSwap(records: readonly VolumeRecord[], from: string, to: string): FolderChange["kind"] | undefined {
  if (isBindFolder(from)) return isBindFolder(to) ? undefined : "volume";
  return isBindFolder(to) && records.some(({ Name, ConvertedTo }) => ConvertedTo === from && Name !== to)
    ? "converted"
    : undefined;
}
