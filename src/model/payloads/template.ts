// Expands a secret or config with the template driver `golang`. An error never quotes a part of a secret.

import { messageOf, SwarmError } from "../../base/index.ts";
import { Budget, fn, parseTemplate, TemplateError } from "../../gotemplate/index.ts";
import { join, type TemplateFacts, templateContext } from "../tasks/templates.ts";
import type { PayloadKind, PayloadUse } from "./payloads.ts";

/** The work limit for one file. */
const payloadStepsMax = 1_000_000;
const expandedBytesMax = 4 * 1024 * 1024;

export interface PayloadSources {
  readonly facts: TemplateFacts;
  /** The container's variables, as `NAME=value`. */
  readonly env: readonly string[];
  /** The data of the task's own secret or config with this target. */
  readonly dataAt: (kind: PayloadKind, target: string) => Uint8Array | undefined;
}

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** @throws SwarmError InvalidArgument */
export function expandPayload(use: PayloadUse, template: Uint8Array, sources: PayloadSources): Uint8Array {
  // Once a secret is involved, an error shows only `plainReason`, which has no text from the template or its data.
  let isSensitive = use.kind === "secret";
  let plainReason = "the template is invalid";
  const refuse = (reason: string, detailed = reason): never => {
    plainReason = reason;
    throw new Error(detailed);
  };
  const textOf = (data: Uint8Array): string => {
    try {
      return utf8.decode(data);
    } catch {
      return refuse("a template and the data that it inserts must be UTF-8 text");
    }
  };
  const reader = (kind: PayloadKind) =>
    fn(["string"], (target: string) => {
      const data =
        sources.dataAt(kind, target) ?? refuse(`${kind} target not found`, `${kind} target ${target} not found`);
      isSensitive ||= kind === "secret";
      return textOf(data);
    });
  const env = fn(["string"], (name: string) => variable(sources.env, name));
  const functions = { join, env, secret: reader("secret"), config: reader("config") };
  try {
    const options = { name: "expansion", functions, missingKey: "error", budget: new Budget(payloadStepsMax) } as const;
    const data = new TextEncoder().encode(
      parseTemplate(textOf(template), options).execute(templateContext(sources.facts)),
    );
    return data.length <= expandedBytesMax ? data : refuse(`the result is larger than ${expandedBytesMax} bytes`);
  } catch (error) {
    const place = error instanceof TemplateError ? `line ${error.line}: ` : "";
    const why = isSensitive
      ? `${place}${plainReason} (details are hidden because they could reveal a secret)`
      : messageOf(error);
    throw new SwarmError("InvalidArgument", `failed to expand templated ${use.kind} ${use.name}: ${why}`);
  }
}

function variable(env: readonly string[], name: string): string {
  return env.findLast((entry) => entry.startsWith(`${name}=`))?.slice(name.length + 1) ?? "";
}
