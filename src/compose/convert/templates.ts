// Decides whether `{{` starts a swarm template or is plain text. An invalid template gets an error with its line.
import { escapeBraces, type Labels, type ServiceSpec } from "../../docker/index.ts";
import { refuse } from "../messages.ts";
import { child, entriesOf, itemsOf, scalarText, type Tree, textAt } from "../tree.ts";
import type { Scope } from "./scope.ts";

/** Also matches a misspelt `.task.slot`, which must not become plain text unnoticed. */
const swarmField = /\.(service|node|task)\b/i;

/** Refuses invalid templates, and notes the plain texts. The error does not quote the text, because it may be secret. */
export function checkTemplates(
  service: Tree | undefined,
  { name, labels }: { readonly name: string; readonly labels: Labels },
  { root, defaults, templates, literals }: Scope,
): void {
  const names = [child(service, "hostname")];
  const values = [...valuesOf(child(service, "environment"))];
  for (const mount of itemsOf(child(service, "volumes"))) {
    const volumes = textAt(mount, "type") === "volume" ? child(root.tree, "volumes") : undefined;
    const volume = child(volumes, textAt(mount, "source") ?? "");
    const maps = [child(child(mount, "volume"), "labels"), child(volume, "labels"), child(volume, "driver_opts")];
    names.push(child(mount, "source"), child(mount, "target"), child(volume, "name"));
    if (textAt(volume, "external") !== "true") values.push(...maps.flatMap(valuesOf));
  }
  const check = (tree: Tree | undefined, mayBeLiteral: boolean): void => {
    const text = scalarText(tree) ?? "";
    if (tree === undefined || !text.includes("{{") || templates.accepts(text, name, labels)) return;
    if (!mayBeLiteral || swarmField.test(text))
      refuse(
        tree.place,
        'in a swarm {{ starts a template such as {{.Task.Slot}}, and this template is not valid. Write {{"{{"}} for literal braces.',
      );
    literals.add(text);
  };
  // With Compose's defaults, braces in a value are always plain text. With Swarm's, they are plain text only if they
  // form no valid template and mention no field of a swarm.
  if (defaults === "swarm") for (const tree of values) check(tree, true);
  // Braces are not valid in a name, so there they can only mean a template.
  for (const tree of names) check(tree, false);
}

const valuesOf = (tree: Tree | undefined): readonly Tree[] => entriesOf(tree).map(([, value]) => value);

/** Escapes the braces of plain text, so that every node passes them on. */
export function withLiteralBraces(spec: ServiceSpec, { defaults, literals }: Scope): ServiceSpec {
  return escapeBraces(spec, (text) => defaults === "compose" || literals.has(text));
}
