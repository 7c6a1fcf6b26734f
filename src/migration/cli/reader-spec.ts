// The spec of the temporary Docker service that reads a swarm's secrets for a migration, because Docker's API does not
// return them. A templated config prints all values into one file, which `splitValues` parses.

import { CliError } from "../../cli/errors.ts";
import type { Payload, ServiceSpec } from "../../docker/index.ts";
import type { PlannedService } from "./plan.ts";

/** Marks the reader's service, config, image and containers. */
export const readerLabel = "skep.move.reader";
export const valuesPath = "/skep-move-values";
const readerName = "skep-move-reader";
/** After a kill, the task ends by itself, and Docker drops its tmpfs. */
const lifeSeconds = 120;

/**
 * The secret files, config files and labels that templated secrets refer to. Docker starts no task while one of its
 * templates fails, so the reader gets a dummy under each of these names.
 */
export interface Needs {
  readonly secret: readonly string[];
  readonly config: readonly string[];
  readonly label: readonly string[];
}

/** A first guess at those names: the secret files and labels of the services that use a templated secret. */
export function needsOf(secrets: readonly Payload[], services: readonly PlannedService[]): Needs {
  const templated = new Set(secrets.filter(({ Spec }) => Spec.Templating?.Name).map(({ ID }) => ID));
  const users = services
    .map(({ spec }) => ({ labels: spec.Labels, ...spec.TaskTemplate.ContainerSpec }))
    .filter(({ Secrets }) => Secrets?.some(({ SecretID }) => templated.has(SecretID)));
  // Files in other directories could lie inside the host's read-only directories. They are added when a template asks
  // for them.
  const plain = (files: readonly { readonly File?: { readonly Name: string } | null }[]) => [
    ...new Set(files.flatMap(({ File }) => (File && !File.Name.includes("/") ? File.Name : []))),
  ];
  return {
    secret: plain(users.flatMap(({ Secrets }) => Secrets ?? [])),
    config: [],
    label: [...new Set(users.flatMap(({ labels }) => Object.keys(labels ?? {})))],
  };
}

/** Docker tells only in these texts what a template misses. */
const missing = [
  ["secret", /secret target (.+) not found$/],
  ["config", /config target (.+) not found$/],
  ["label", /map has no entry for key "(.+)"$/],
] as const;

/** Adds the name that a task's error reports as missing. Undefined: the task failed for another reason. */
export function needsIn(error: string, needs: Needs): Needs | undefined {
  for (const [kind, pattern] of missing) {
    const name = pattern.exec(error)?.[1];
    if (name !== undefined && !needs[kind].includes(name)) return { ...needs, [kind]: [...needs[kind], name] };
  }
  return undefined;
}

const targetOf = (at: number): string => `skep-move-${at}`;

/** The config that prints the secrets. Each value follows a line with its length. */
export function readerConfig(secrets: readonly Payload[]): object {
  const template = secrets.map((_, at) => `{{len (secret "${targetOf(at)}")}}\n{{secret "${targetOf(at)}"}}`).join("");
  const Data = Buffer.from(template).toString("base64");
  return { Name: readerName, Labels: { [readerLabel]: "true" }, Data, Templating: { Name: "golang" } };
}

export function splitValues(file: Buffer, count: number): readonly Buffer[] {
  const values: Buffer[] = [];
  let at = 0;
  while (values.length < count) {
    const start = file.indexOf("\n", at) + 1;
    const length = start > at ? file.toString("latin1", at, Math.min(start - 1, at + 10)) : "";
    if (!/^\d{1,9}$/.test(length) || start + Number(length) > file.length) break;
    at = start + Number(length);
    values.push(file.subarray(start, at));
  }
  if (values.length === count && at === file.length) return values;
  throw new CliError(
    `the task that reads the secrets returned ${values.length} of ${count} values: run the command again`,
  );
}

interface Place {
  readonly nodeId: string;
  readonly image: string;
  readonly directories: readonly string[];
  readonly configId: string;
}

export function readerSpec(
  secrets: readonly Payload[],
  needs: Needs,
  { nodeId, image, directories, configId }: Place,
): ServiceSpec {
  const file = (Name: string) => ({ Name, UID: "0", GID: "0", Mode: 0o400 });
  const references = secrets.map(({ ID, Spec }, at) => ({
    SecretID: ID,
    SecretName: Spec.Name ?? "",
    File: file(targetOf(at)),
  }));
  // Any content will do for a dummy, so the first secret is mounted again under each needed name.
  const standIns = references
    .slice(0, 1)
    .flatMap((first) => needs.secret.map((name) => ({ ...first, File: file(name) })));
  return {
    Name: readerName,
    Labels: { ...Object.fromEntries(needs.label.map((key) => [key, ""])), [readerLabel]: "true" },
    Mode: { Replicated: { Replicas: 1 } },
    TaskTemplate: {
      ForceUpdate: 0,
      ContainerSpec: {
        Image: image,
        Command: ["sleep", String(lifeSeconds)],
        Env: [`PATH=${directories.filter((directory) => directory.endsWith("/bin")).join(":")}`],
        ReadOnly: true,
        CapabilityDrop: ["ALL"],
        StopSignal: "SIGKILL",
        Mounts: directories.map((directory) => ({
          Type: "bind",
          Source: directory,
          Target: directory,
          ReadOnly: true,
        })),
        Secrets: [...references, ...standIns],
        Configs: [valuesPath, ...needs.config].map((name) => ({
          ConfigID: configId,
          ConfigName: readerName,
          File: file(name),
        })),
      },
      LogDriver: { Name: "none" },
      RestartPolicy: { Condition: "none", MaxAttempts: 0 },
      Placement: { Constraints: [`node.id==${nodeId}`] },
    },
  };
}
