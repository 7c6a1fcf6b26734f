// Finds the text with `{{` that the managers would refuse, so that the error has its line.
import type { TemplateChecker } from "../../model/index.js";
import { refuse } from "../messages.js";
import { child, entriesOf, itemsOf, scalarText, type Tree, textAt } from "../tree.js";

interface TemplatedFields {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly volumes: Tree | undefined;
  readonly trial: TemplateChecker;
}

/** Refuses invalid templates. The error does not quote the text, because it may be secret. */
export function checkTemplates(service: Tree | undefined, { name, labels, volumes, trial }: TemplatedFields): void {
  const ofMounts = itemsOf(child(service, "volumes")).flatMap((mount) => {
    const volume = textAt(mount, "type") === "volume" ? child(volumes, textAt(mount, "source") ?? "") : undefined;
    const maps = [child(child(mount, "volume"), "labels"), child(volume, "labels"), child(volume, "driver_opts")];
    const isExternal = textAt(volume, "external") === "true";
    return [child(mount, "source"), child(mount, "target"), child(volume, "name")].concat(
      isExternal ? [] : maps.flatMap(templatedValues),
    );
  });
  for (const tree of [...templatedValues(child(service, "environment")), child(service, "hostname"), ...ofMounts]) {
    if (tree === undefined || !scalarText(tree)?.includes("{{") || trial.accepts(scalarText(tree) ?? "", name, labels))
      continue;
    refuse(
      tree.place,
      'in a swarm {{ starts a template such as {{.Task.Slot}}, and this template is not valid. Write {{"{{"}} for literal braces.',
    );
  }
}

const templatedValues = (tree: Tree | undefined): readonly Tree[] => entriesOf(tree).map(([, value]) => value);
