// Makes the directory of a volume that the local driver binds absolute. An engine would look below its own working
// directory.
import { type Context, expand } from "../schema/shape.ts";
import { path } from "../schema/values.ts";
import { child, mapChildren, type Tree, textAt, withKeys } from "../tree.ts";

/** Takes the merged file, because an override may give only one of the options. */
export function withAbsoluteDevices(project: Tree, context: Context): Tree {
  const volumes = child(project, "volumes");
  // With this quirk, the file is read as Docker's CLI would, which leaves a relative path as it is.
  if (volumes === undefined || context.quirks?.has("device")) return project;
  const changed = mapChildren(volumes, (volume) => {
    const options = child(volume, "driver_opts");
    const device = child(options, "device");
    const isLocal = (textAt(volume, "driver") || "local") === "local";
    // The mount options include `bind` or `rbind`, as in `o: bind,ro`.
    const binds = isLocal && /(^|,)\s*r?bind\s*(,|$)/.test(textAt(options, "o") ?? "");
    if (!binds || options === undefined || device === undefined || !textAt(options, "device")) return volume;
    return withKeys(volume, { driver_opts: withKeys(options, { device: expand(path, device, context) }) });
  });
  return withKeys(project, { volumes: changed });
}
