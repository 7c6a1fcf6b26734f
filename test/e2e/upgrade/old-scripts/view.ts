// A view is what a stack's tasks and clients see. Each of its facts has the form `SERVICE SUBJECT ATTRIBUTE=VALUE`.

const paths = [
  ...["", "/app.conf", "/key", "/alice.key", "/bob.key"].map((name) => `/conf${name}`),
  ...["", "/index.html", "/uploads", "/theme/style.css"].map((name) => `/html${name}`),
  ...["/app.json", "/app/app.json", "/app/.cache", "/certs/ca.pem", "/data", "/data/upload", "/uploads/upload"],
];

/** Runs in each task, as its user. */
export const viewProgram = `#!/bin/sh
echo "task user=$(id -u)"
echo "task image=$IMAGE"
echo "task version=$VERSION"
stat -c '%n owner=%u:%g
%n mode=%a' ${paths.join(" ")} 2> /dev/null
for path in ${paths.join(" ")}; do
  [ -f $path ] || continue
  content=unreadable
  read -r content 2> /dev/null < $path
  echo "$path content=$content"
done
[ ! -d /data ] || { true 2> /dev/null >> /data/starts && echo "/data writable=yes"; }
exit 0
`;

export interface ViewChange {
  /** A service's key in the Compose file, or `stack`. */
  readonly service: string;
  /** A path, a URL, a volume, or `task`. */
  readonly subject: string;
  readonly attribute: string;
  /** The values of all replicas, or `absent`. */
  readonly was: string;
  readonly is: string;
}

export function viewChanges(before: readonly string[], after: readonly string[]): readonly ViewChange[] {
  const only = (facts: readonly string[], others: ReadonlySet<string>) => facts.filter((fact) => !others.has(fact));
  const changed = [...only(before, new Set(after)), ...only(after, new Set(before))];
  const keys = new Set(changed.map((fact) => fact.slice(0, fact.indexOf("="))));
  return [...keys].map((key) => {
    const [service = "", subject = "", attribute = ""] = key.split(" ");
    return { service, subject, attribute, was: valueIn(before, key), is: valueIn(after, key) };
  });
}

export function valueIn(view: readonly string[], key: string): string {
  const facts = view.filter((fact) => fact.startsWith(`${key}=`));
  return facts.length === 0 ? "absent" : facts.map((fact) => fact.slice(key.length + 1)).join(" and ");
}
