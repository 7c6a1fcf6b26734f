// The top level of a Compose file, with its networks, volumes, secrets and configs.
import { refuse } from "../messages.ts";
import { child, entriesOf, scalar, scalarText, type Tree, textAt, withKeys } from "../tree.ts";
import { service } from "./service.ts";
import { accepting, expand, ignored, orText, preprocessed, type Shape, setOf, struct } from "./shape.ts";
import { flag, oneOf, pairs, path, section, text } from "./values.ts";

export const sections = ["services", "networks", "volumes", "secrets", "configs", "models"];

/** A network, volume, secret or config. The old form `external: { name: x }` becomes `external: true, name: x`. */
function resource(fields: Readonly<Record<string, Shape>>): Shape {
  return preprocessed(struct({ name: text, external: flag, labels: pairs, ...fields }), (tree, context) => {
    const external = child(tree, "external");
    if (external?.kind !== "mapping") return tree;
    const name = child(expand(struct({ name: text }), external, context), "name");
    if (name && (textAt(tree, "name") ?? scalarText(name)) !== scalarText(name))
      refuse(name.place, "name and external.name conflict. Use only name.");
    return withKeys(tree, { name: name ?? child(tree, "name"), external: scalar(external.place, true) });
  });
}

const driver = { driver: text, driver_opts: pairs };
const pool = struct({ subnet: text, ip_range: text, gateway: text, aux_addresses: pairs });

const network = resource({
  ...driver,
  attachable: flag,
  internal: flag,
  enable_ipv4: flag,
  enable_ipv6: flag,
  ipam: struct({ driver: text, options: pairs, config: setOf(pool, (each) => textAt(each, "subnet")) }),
});

const content = { file: path, environment: text, content: text, template_driver: text };
// `struct` is a mapping with fixed keys, `setOf` a list without duplicates, and `orText` adds a short syntax.
const include = struct({ path: setOf(path), env_file: setOf(path), project_directory: path }, { required: ["path"] });

const schedule = struct(
  { cron: text, timezone: text, concurrency: oneOf("forbid", "queue"), missed_fires: oneOf("one", "skip") },
  { required: ["cron"] },
);
const triggers = struct({ manual: flag, schedule: setOf(orText(schedule, (cron) => ({ cron }))) });
/** A job's other keys are checked once it has become a service. */
export const jobs = section(
  accepting("a mapping, also with the keys of a service", struct({ triggers }, { isOpen: true })),
);

export const project = struct({
  version: text,
  name: text,
  include: setOf(orText(include, (typed) => ({ path: typed }))),
  services: section(service),
  jobs,
  networks: section(network),
  volumes: section(resource(driver)),
  secrets: section(resource({ ...content, ...driver })),
  configs: section(resource(content)),
  models: ignored("models are not supported. Run the model server as a service"),
});

/** Checks that each secret and config has one source. An override file may add it, so this needs the merged files. */
export function checkSources(merged: Tree): void {
  for (const [, object] of [...entriesOf(child(merged, "secrets")), ...entriesOf(child(merged, "configs"))]) {
    const given = ["file", "environment", "content"].filter((key) => child(object, key));
    if (given.length > 1) refuse(object.place, "file|environment|content attributes are mutually exclusive");
    // An external one exists already, and a driver supplies the content itself.
    const isElsewhere = (textAt(object, "external") ?? "false") !== "false" || child(object, "driver") !== undefined;
    if (given.length === 0 && !isElsewhere) refuse(object.place, "one of file|environment|content must be set");
  }
}
