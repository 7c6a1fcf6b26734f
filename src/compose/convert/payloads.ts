// The secrets and configs of a stack, and their files in a container.

import { definedFields } from "../../base/index.ts";
import type { Driver, FileTarget, Labels, PayloadKind } from "../../docker/index.ts";
import { httpCertificate, sitePayloads } from "../../model/index.ts";
import { placeText } from "../messages.ts";
import { payloadVariable } from "../read/environment.ts";
import { child, itemsOf, textAt } from "../tree.ts";
import { payloadNameOf } from "./names.ts";
import { isExternal, type Scope, stackLabels } from "./scope.ts";
import { sortedBy, type Value } from "./value.ts";

export interface StackPayload {
  readonly kind: PayloadKind;
  readonly name: string;
  /** File, line and key, for messages. */
  readonly origin: string;
  /** Absent: the secret or config is external. */
  readonly spec?: {
    readonly Labels?: Labels;
    /** Base64. It may be secret. */
    readonly Data?: string;
    readonly Templating?: Driver;
    readonly Driver?: Driver;
  };
}

/** A secret or config that a service does not get, because its variable is empty. */
export interface OmittedFile {
  readonly target: string;
  readonly variable: string;
}

export function usePayload(kind: PayloadKind, source: Value, scope: Scope): string {
  const payload = scope.root.definition(kind, source.text ?? "", source);
  scope.used.add(payload);
  return payloadNameOf(payload);
}

export function convertFileReferences(
  kind: PayloadKind,
  service: Value,
  scope: Scope,
): readonly { name: string; File: FileTarget }[] {
  const mounted = service.at(`${kind}s`).items.filter((each) => {
    const isOmitted = isEmptyVariable(scope.root.at(`${kind}s`).at(each.at("source").text ?? ""), scope);
    if (isOmitted) each.accept();
    return !isOmitted;
  });
  const files = mounted.map((each) => ({
    name: usePayload(kind, each.at("source"), scope),
    File: {
      Name: each.at("target").text ?? each.at("source").text ?? "",
      UID: each.at("uid").text ?? "0",
      GID: each.at("gid").text ?? "0",
      Mode: each.at("mode").fileMode ?? 0o444,
    },
  }));
  return sortedBy(files, ({ name }) => name);
}

export function omittedFilesOf({ tree }: Value, { root, reading }: Scope): readonly OmittedFile[] {
  return ["secrets", "configs"].flatMap((section) =>
    itemsOf(child(tree, section)).flatMap((each) => {
      const source = textAt(each, "source") ?? "";
      const payload = child(child(root.tree, section), source);
      if (payloadVariable(payload, reading) !== "") return [];
      return { target: textAt(each, "target") || source, variable: textAt(payload, "environment") ?? "" };
    }),
  );
}

/** Docker Compose starts the service without such a file, as for an optional password. A swarm has no empty secrets. */
function isEmptyVariable(payload: Value, { defaults, reading }: Scope): boolean {
  return defaults === "compose" && payloadVariable(payload.tree, reading) === "";
}

/**
 * The stack's secrets or configs. As in Docker, a deploy of the whole file includes those that no service uses, because
 * some programs find them by their labels. `scope.withInputs` limits them to those of the selected services.
 */
export async function convertPayloads(kind: PayloadKind, scope: Scope): Promise<readonly StackPayload[]> {
  const payloads = new Map<string, StackPayload>();
  const services = scope.root.at("services").entries;
  const ofSites = services.flatMap(([, service]) => namedBySites(kind, service));
  const needed = new Set(
    services.flatMap(([key, each]) =>
      scope.withInputs?.has(key) ? [each, ...each.at("pre_start").items].flatMap((user) => namedBy(kind, user)) : [],
    ),
  );
  for (const [key, payload] of scope.root.at(`${kind}s`).entries) {
    if (ofSites.includes(key)) scope.used.add(payload);
    // Skips one that no selected service needs, and an unused one that is only for a build or has an empty variable.
    const isUnneeded = scope.withInputs && !needed.has(key) && !needed.has(payloadNameOf(payload));
    if (
      isUnneeded ||
      (!scope.used.has(payload) && (scope.buildSecrets.has(payload) || isEmptyVariable(payload, scope)))
    ) {
      payload.accept();
      continue;
    }
    const head = { kind, name: payloadNameOf(payload), origin: placeText(payload.place) };
    if (isExternal(payload)) {
      if (scope.used.has(payload) && !payloads.has(head.name)) payloads.set(head.name, head);
      continue;
    }
    if (payloads.get(head.name)?.spec)
      payload.refuse(`another ${kind} is already named ${head.name}. Rename one of the two.`);
    const spec = await payloadSpec(payload, scope);
    if (spec !== undefined) payloads.set(head.name, { ...head, spec });
  }
  return [...payloads.values()];
}

/**
 * The secrets or configs that the service's site labels name, such as a file of passwords. They count as used, so an
 * empty one is an error. If it were skipped as unused, its old passwords would stay valid.
 */
function namedBySites(kind: PayloadKind, service: Value): readonly (string | undefined)[] {
  const labels = service.at("deploy").at("labels");
  return sitePayloads.flatMap((each) => (each.kind === kind ? labels.at(each.label.name).text : []));
}

function namedBy(kind: PayloadKind, service: Value): readonly (string | undefined)[] {
  const other =
    kind === "config"
      ? service.at("credential_spec").at("config")
      : service.at("deploy").at("labels").at(httpCertificate.name);
  const mounted = service.at(`${kind}s`).items.map((each) => each.at("source").text);
  return [...mounted, ...namedBySites(kind, service), other.text];
}

async function payloadSpec(payload: Value, scope: Scope): Promise<StackPayload["spec"]> {
  const template = payload.at("template_driver").text;
  const driver = payload.at("driver").text;
  const common = { Labels: stackLabels(payload, scope), ...(template && { Templating: { Name: template } }) };
  if (driver) return { ...common, Driver: definedFields({ Name: driver, Options: payload.at("driver_opts").record }) };
  const { source, data, lack } = await payloadContent(payload, scope);
  if (data.length > 0) return { ...common, Data: Buffer.from(data).toString("base64") };
  return scope.used.has(payload)
    ? source.refuse(lack)
    : payload.ignore(`no service uses it, and ${lack}`, "unused and empty");
}

/** `source` is the key that the content comes from, and `lack` the message to give if `data` is empty. */
async function payloadContent(
  payload: Value,
  { reading }: Scope,
): Promise<{ source: Value; data: Uint8Array | string; lack: string }> {
  const { files } = reading;
  const file = payload.at("file");
  const variable = payload.at("environment");
  const content = payload.at("content");
  if (variable.text)
    return {
      source: variable,
      data: payloadVariable(payload.tree, reading) ?? "",
      lack: `the variable ${variable.text} is empty or not set`,
    };
  const empty = "is empty. A secret or config needs at least one byte";
  if (!file.text) return { source: content, data: content.text ?? "", lack: `the content ${empty}` };
  const name = files.name(file.text);
  if (!(await files.exists(file.text, file.place)))
    return { source: file, data: "", lack: `there is no such file: ${name}` };
  return { source: file, data: await files.bytes(file.text, file.place), lack: `${name} ${empty}` };
}
