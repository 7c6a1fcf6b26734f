// Finds the text with `{{` that the managers would refuse, so that the error has its line.
import type { TemplateTrial } from "../../model/index.js";
import { refuse } from "../messages.js";
import { child, entriesOf, itemsOf, type Tree, textAt, textOf } from "../tree.js";

interface Parts {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly volumes: Tree | undefined;
  readonly trial: TemplateTrial;
}

/** The error does not quote the text, because it may be secret. */
export function checkTemplates(service: Tree | undefined, { name, labels, volumes, trial }: Parts): void {
  const ofMounts = itemsOf(child(service, "volumes")).flatMap((mount) => {
    const volume = textAt(mount, "type") === "volume" ? child(volumes, textAt(mount, "source") ?? "") : undefined;
    const maps = [child(child(mount, "volume"), "labels"), child(volume, "labels"), child(volume, "driver_opts")];
    const isExternal = textAt(volume, "external") === "true";
    return [child(mount, "source"), child(mount, "target"), child(volume, "name")].concat(
      isExternal ? [] : maps.flatMap(valuesOf),
    );
  });
  for (const tree of [...valuesOf(child(service, "environment")), child(service, "hostname"), ...ofMounts]) {
    if (tree === undefined || !textOf(tree)?.includes("{{") || trial.accepts(textOf(tree) ?? "", name, labels))
      continue;
    refuse(
      tree.place,
      'in a swarm {{ starts a template such as {{.Task.Slot}}, and this template is not valid. Write {{"{{"}} for plain braces.',
    );
  }
}

const valuesOf = (tree: Tree | undefined): readonly Tree[] => entriesOf(tree).map(([, value]) => value);
