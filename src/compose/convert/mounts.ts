// The mounts of a service, from `volumes`, `volumes_from` and `tmpfs`.
import { definedFields } from "../../base/index.ts";
import type { Mount, MountType, VolumeOptions } from "../../docker/index.ts";
import { checkDepth } from "../budget.ts";
import { placeText, quoted } from "../messages.ts";
import { isExternal, resourceName, type Scope, stackLabels } from "./scope.ts";
import { serviceWithContainerName } from "./sharing.ts";
import { definedFieldsIfAny, type Value } from "./value.ts";

export function convertMounts(service: Value, scope: Scope): readonly Mount[] {
  const own = service.at("volumes").items.map((mount) => convertMount(mount, scope));
  const targets = new Set(own.map(({ Target }) => Target));
  const temporary = service.at("tmpfs").items.flatMap((line) => {
    const mount = convertTmpfs(line);
    return (targets.has(mount.Target) ? line.ignore("volumes already has a mount at this path") : mount) ?? [];
  });
  const all = [...volumesFromMounts(service, scope, new Set([service])), ...own, ...temporary];
  return [...new Map(all.map((mount) => [mount.Target, mount])).values()];
}

function convertMount(mount: Value, scope: Scope): Mount {
  scope.reading.budget.spend(mount.place, 0);
  const type = mount.at("type").word<MountType>() ?? "volume";
  warnOfOptions(mount, type, scope);
  return {
    Type: type,
    ...definedFields({
      Source: mount.at("source").text,
      Target: absoluteTarget(mount.at("target").text ?? "", mount),
      ReadOnly: mount.at("read_only").flag,
      Consistency: mount.at("consistency").text,
      BindOptions: type === "bind" ? bindOptions(mount.at("bind")) : undefined,
      TmpfsOptions:
        type === "tmpfs"
          ? definedFieldsIfAny({
              SizeBytes: mount.at("tmpfs").at("size").bytes,
              Mode: mount.at("tmpfs").at("mode").fileMode,
            })
          : undefined,
      ImageOptions:
        type === "image" ? definedFieldsIfAny({ Subpath: mount.at("image").at("subpath").text }) : undefined,
    }),
    ...(type === "volume" && convertVolume(mount, scope)),
  };
}

/**
 * Warns of options without effect. The messages say "only", because in the short form an option has the line and the
 * key of its mount, and "ignored" alone would seem to mean the whole mount.
 */
function warnOfOptions(mount: Value, type: MountType, { selinuxWarnings }: Scope): void {
  const bind = mount.at("bind");
  const volume = mount.at("volume");
  const selinux = bind.at("selinux");
  const advice = "it is mounted without a new SELinux label. If SELinux denies access, label the files with chcon";
  const kind = { kind: "selinux", subject: selinux.place.key };
  if (selinux.exists) selinuxWarnings.add(selinux.place, `only ${selinux.text} is ignored: ${advice}`, kind);
  if (type !== "bind") bind.at("propagation").warn("only the propagation is ignored: it applies only to bind mounts");
  if (type !== "volume") volume.at("nocopy").accept();
}

function absoluteTarget(target: string, mount: Value): string {
  // `/data`, a Windows path such as `C:\data`, or a template.
  if (/^([/\\]|[a-zA-Z]:\\|\{\{)/.test(target)) return target;
  return mount.refuse(`the path in the container must start with /, not ${quoted(target)}`);
}

function bindOptions(bind: Value): Mount["BindOptions"] {
  const recursive = bind.at("recursive").text;
  return definedFieldsIfAny({
    Propagation: bind.at("propagation").text,
    CreateMountpoint: bind.at("create_host_path").flag || undefined,
    NonRecursive: recursive === "disabled" || undefined,
    ReadOnlyNonRecursive: recursive === "writable" || undefined,
    ReadOnlyForceRecursive: recursive === "readonly" || undefined,
  });
}

function convertVolume(mount: Value, scope: Scope): Partial<Mount> {
  const key = mount.at("source").text;
  const given = mount.at("volume");
  const own = definedFieldsIfAny({
    NoCopy: given.at("nocopy").flag,
    Subpath: given.at("subpath").text,
    Labels: given.at("labels").record,
  });
  if (key === undefined) return definedFields({ VolumeOptions: own });
  if (key.includes("/"))
    mount.refuse(`undefined volume ${quoted(key)}. To bind mount a directory, write ${quoted(`./${key}`)}.`);
  const volume = scope.root.definition("volume", key, mount);
  scope.used.add(volume);
  if (isExternal(volume)) {
    scope.externalVolumes.add(resourceName(volume));
    return { Source: resourceName(volume), VolumeOptions: { ...own } };
  }
  const driver = definedFieldsIfAny({ Name: volume.at("driver").text, Options: volume.at("driver_opts").record });
  const options: VolumeOptions = {
    ...own,
    Labels: { ...own?.Labels, ...stackLabels(volume, scope) },
    ...(driver && { DriverConfig: driver }),
  };
  return { Source: resourceName(volume), VolumeOptions: options };
}

export interface StackVolume {
  readonly name: string;
  /** File, line and key, for messages. */
  readonly origin: string;
  /** The body of `POST /volumes/create`. */
  readonly request: object;
}

/**
 * The project's own volumes that no service mounts. One with a template in its name is skipped, as only a task can
 * expand it.
 */
export function convertUnusedVolumes(scope: Scope): readonly StackVolume[] {
  return scope.root.at("volumes").entries.flatMap(([, volume]) => {
    const name = resourceName(volume);
    if (scope.used.has(volume) || isExternal(volume)) return [];
    if (name.includes("{{")) return volume.accept() ?? [];
    const request = {
      Name: name,
      Driver: volume.at("driver").text,
      DriverOpts: volume.at("driver_opts").record,
      Labels: stackLabels(volume, scope),
    };
    return { name, origin: placeText(volume.place), request };
  });
}

/** `/run:size=64m,noexec` */
function convertTmpfs(line: Value): Mount {
  const [target = "", listed] = (line.text ?? "").split(/:(.*)/s);
  const Options = listed?.match(/[^,]+/g)?.map((option) => option.split(/=(.*)/s, 2));
  return { Type: "tmpfs", Target: absoluteTarget(target, line), ...(Options && { TmpfsOptions: { Options } }) };
}

function volumesFromMounts(service: Value, scope: Scope, seen: Set<Value>): readonly Mount[] {
  return service.at("volumes_from").items.flatMap((line) => {
    const { key, isReadOnly } = volumeSourceOf(line, scope) ?? {};
    if (key === undefined) return [];
    const sourceService = scope.root.definition("service", key, line);
    if (seen.has(sourceService)) return [];
    checkDepth(line.place, seen.add(sourceService).size);
    const inherited = [
      ...volumesFromMounts(sourceService, scope, seen),
      ...sourceService.at("volumes").items.map((each) => convertMount(each, scope)),
    ];
    // Mounts without a source, such as anonymous volumes, cannot be shared through the spec.
    return inherited.filter(({ Source }) => Source).map((mount) => (isReadOnly ? { ...mount, ReadOnly: true } : mount));
  });
}

/** Reads `SERVICE[:ro]` or `container:NAME[:ro]`. */
export function volumeSourceOf(
  line: Value,
  scope: Scope,
): { readonly key: string; readonly isReadOnly: boolean } | undefined {
  const [first = "", ...rest] = (line.text ?? "").split(":");
  const key = first === "container" ? serviceWithContainerName(rest.shift() ?? "", scope) : first;
  if (key === undefined)
    return line.ignore("no service of this stack has that container_name. List the volumes explicitly");
  return { key, isReadOnly: rest[0] === "ro" };
}
