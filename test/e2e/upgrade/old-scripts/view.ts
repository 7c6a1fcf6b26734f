// What the tasks of a stack see from inside their containers, and how two such views differ.

/** Runs as the task's user, and prints one `SUBJECT ATTRIBUTE=VALUE` per line. */
export const viewProgram = `#!/bin/sh
echo "task user=$(id -u)"
echo "task image=$IMAGE"
for path in /conf /conf/app.conf /conf/key /html/index.html /app.json /certs/ca.pem /data/upload /uploads/upload; do
  [ -e $path ] || continue
  stat -c "%n owner=%u:%g" $path
  stat -c "%n mode=%a" $path
  [ -d $path ] || echo "$path content=$(cat $path 2> /dev/null || echo unreadable)"
done
`;

export interface ViewChange {
  readonly service: string;
  /** A path, or `task`. */
  readonly subject: string;
  readonly attribute: string;
  /** The values of all replicas, or `absent`. */
  readonly was: string;
  readonly is: string;
}

/** Each view has the sorted lines of `viewProgram`, prefixed with the name of the service. */
export function viewChanges(before: string, after: string): readonly ViewChange[] {
  const keys = new Set(`${before}\n${after}`.match(/^[^=\n]+(?==)/gm));
  return [...keys].flatMap((key) => {
    const [service = "", subject = "", attribute = ""] = key.split(" ");
    const change = { service, subject, attribute, was: valueIn(before, key), is: valueIn(after, key) };
    return change.was === change.is ? [] : change;
  });
}

export function valueIn(view: string, key: string): string {
  const lines = view.split("\n").filter((line) => line.startsWith(`${key}=`));
  return lines.length === 0 ? "absent" : lines.map((line) => line.slice(key.length + 1)).join(" and ");
}
