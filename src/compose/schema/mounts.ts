// `volumes` of a service: the long form, and `[SOURCE:]TARGET[:OPTIONS]`.
import { quoted, refuse, suggestion } from "../messages.ts";
import { resolvePath } from "../paths.ts";
import { child, type Place, type Plain, scalarText, textAt, withDefaults, withKeys } from "../tree.ts";
import { type Context, expand, orText, type Shape, setOf, struct } from "./shape.ts";
import { bytes, fileMode, flag, oneOf, pairs, path, text } from "./values.ts";

const propagations = ["private", "rprivate", "shared", "rshared", "slave", "rslave"];
const consistencies = ["default", "consistent", "cached", "delegated"];
const shortOptions = ["ro", "rw", "z", "Z", "nocopy", ...propagations, ...consistencies];

const fields = struct(
  {
    type: oneOf("volume", "bind", "tmpfs", "image", "npipe", "cluster"),
    source: text,
    target: text,
    read_only: flag,
    consistency: oneOf(...consistencies),
    bind: struct({
      propagation: oneOf(...propagations),
      create_host_path: flag,
      recursive: oneOf("enabled", "disabled", "writable", "readonly"),
      selinux: oneOf("z", "Z"),
    }),
    volume: struct({ nocopy: flag, subpath: text, labels: pairs }),
    tmpfs: struct({ size: bytes, mode: fileMode }),
    image: struct({ subpath: text }),
  },
  { required: ["target"] },
);

const longMount: Shape = {
  outline: fields.outline,
  expand: (tree, context) => {
    const mount = withDefaults(fields.expand(tree, context), { type: mountType(textAt(tree, "source")) });
    if (textAt(mount, "type") !== "bind") return mount;
    const source = child(mount, "source") ?? refuse(tree.place, 'a bind mount needs the key "source"');
    const absolute = expand(path, source, context);
    return withKeys(mount, {
      source: absolute.kind === "scalar" ? { ...absolute, typed: scalarText(source) } : absolute,
    });
  },
};

export const mounts = setOf(
  orText(longMount, shortMount),
  (mount) => scalarText(mount) ?? resolvePath("/", textAt(mount, "target") ?? ""),
);

/** A source that looks like a path, such as `./data`, `/srv`, `~/data` or `C:\data`, makes a bind mount. */
const mountType = (source = ""): string => (/^([./~\\]|[a-zA-Z]:\\)/.test(source) ? "bind" : "volume");

function shortMount(typed: string, place: Place, { warnings }: Context): Plain {
  // `C:\data` is a Windows path, but `v:/data` is a volume.
  const parts = typed.split(/:(?!\\)/);
  const [source, target, listed] = parts;
  if (parts.length > 3 || parts.includes(""))
    refuse(place, `must be [SOURCE:]TARGET[:OPTIONS], such as data:/data:ro, not ${quoted(typed)}`);
  if (target === undefined) return { type: "volume", target: source };
  const options = listed?.split(",") ?? [];
  for (const option of options.filter((each) => !shortOptions.includes(each))) {
    warnings.add(place, `only the unknown option ${quoted(option)} is ignored.${suggestion(option, shortOptions)}`, {
      kind: "unknown mount option",
      subject: quoted(option),
    });
  }
  const chosen = (...words: readonly string[]): string | undefined => options.findLast((each) => words.includes(each));
  const type = mountType(source);
  const bind = {
    propagation: chosen(...propagations),
    selinux: chosen("z", "Z"),
    create_host_path: type === "bind" || undefined,
  };
  return {
    type,
    source,
    target,
    read_only: chosen("ro", "rw") === "ro" || undefined,
    consistency: chosen(...consistencies),
    bind: Object.values(bind).some(Boolean) ? bind : undefined,
    volume: chosen("nocopy") && { nocopy: true },
  };
}
