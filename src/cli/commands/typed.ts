// Wraps Docker's JSON for `--format` templates, so that it behaves like Go's structs. Missing fields have their zero
// values, and durations and times print as in Go. An unknown field is an error that names the type.

import { isRecord } from "../../base/index.ts";
import { type Shape, shapeOf } from "../../docker/index.ts";
import { noField, TemplateObject } from "../../gotemplate/index.ts";
import { showDuration } from "../flags/quantities.ts";
import { parseTimeMs } from "../words.ts";

type Json = Readonly<Record<string, unknown>>;

/** `type` is written as in Go: `*T` is a pointer, and `[]T` a slice. In a shape, `@T` is an embedded struct. */
export function typedValue(type: string, json: unknown): unknown {
  if (type.startsWith("*"))
    return json === undefined || json === null ? nilPointer(type) : typedValue(type.slice(1), json);
  if (type.startsWith("[]")) return Array.isArray(json) ? json.map((item) => typedValue(type.slice(2), item)) : [];
  switch (type) {
    case "string":
      return json ?? "";
    case "bytes":
      return goBytes(typeof json === "string" ? json : "");
    case "int":
      return json ?? 0;
    case "bool":
      return json ?? false;
    case "map":
      return json ?? {};
    case "any":
      return json ?? null;
    case "time":
      return goInstant(typeof json === "string" ? json : "0001-01-01T00:00:00Z");
    case "duration":
      return goDuration(typeof json === "number" ? json : 0);
    default:
      return new GoStruct(type, isRecord(json) ? json : {});
  }
}

export class GoStruct extends TemplateObject {
  readonly typeName: string;
  private readonly json: Json;
  private readonly shape: Shape;

  constructor(type: string, json: Json) {
    super();
    this.typeName = type;
    this.json = json;
    this.shape = shapeOf(type);
  }

  field(name: string): unknown {
    const direct = this.shape.get(name);
    if (direct !== undefined) return this.member(name, direct);
    for (const [, type] of this.embedded()) {
      const promoted = new GoStruct(type, this.json).field(name);
      if (promoted !== noField) return promoted;
    }
    // A shape with the entry "*" accepts any other field that the JSON has.
    return this.shape.has("*") && Object.hasOwn(this.json, name) ? this.json[name] : noField;
  }

  toString(): string {
    if (this.typeName === "swarm.Version") return String(this.field("Index"));
    const names = [...this.shape.keys()].filter((name) => name !== "*");
    return `{${names.map((name) => goText(this.field(name))).join(" ")}}`;
  }

  toJSON(): unknown {
    return this.json;
  }

  /** The fields of an embedded struct are in the JSON of the struct around it. */
  private member(name: string, type: string): unknown {
    return type.startsWith("@") ? new GoStruct(type.slice(1), this.json) : typedValue(type, this.json[name]);
  }

  private embedded(): [string, string][] {
    return [...this.shape].flatMap(([name, type]) =>
      type.startsWith("@") ? [[name, type.slice(1)] as [string, string]] : [],
    );
  }
}

interface Leaf {
  readonly text: string;
  readonly json: unknown;
  readonly isZero?: boolean;
  readonly field?: (name: string) => unknown;
}

/** A value of a Go type that is no struct. */
class GoLeaf extends TemplateObject {
  readonly typeName: string;
  private readonly leaf: Leaf;

  constructor(typeName: string, leaf: Leaf) {
    super();
    this.typeName = typeName;
    this.leaf = leaf;
  }

  field(name: string): unknown {
    return this.leaf.field?.(name) ?? noField;
  }

  toString(): string {
    return this.leaf.text;
  }

  toJSON(): unknown {
    return this.leaf.json;
  }

  override get truth(): boolean {
    return this.leaf.isZero !== true;
  }
}

function nilPointer(type: string): GoLeaf {
  const field = (name: string): never => {
    throw new Error(`nil pointer evaluating ${type}.${name}`);
  };
  return new GoLeaf(type, { text: "<nil>", json: null, isZero: true, field });
}

/** Prints as text, so that `{{printf "%s" .Spec.Data}}` shows a config. As JSON it is base64. */
function goBytes(base64: string): GoLeaf {
  const text = Buffer.from(base64, "base64").toString();
  return new GoLeaf("[]uint8", { text, json: base64 || null, isZero: base64 === "" });
}

/** Looks up the results of a type's methods, which a template calls like fields. */
function methods(results: Json): (name: string) => unknown {
  return (name) => (Object.hasOwn(results, name) ? results[name] : undefined);
}

function goDuration(nanoseconds: number): GoLeaf {
  const text = showDuration(nanoseconds);
  const field = methods({ String: text, Seconds: nanoseconds / 1e9 });
  return new GoLeaf("time.Duration", { text, json: nanoseconds, isZero: nanoseconds === 0, field });
}

function goInstant(json: string): GoLeaf {
  const text = goTime(json);
  const field = methods({ String: text, Unix: Math.floor(parseTimeMs(json) / 1000) });
  return new GoLeaf("time.Time", { text, json, field });
}

/** Turns `2026-11-20T16:33:00.34Z` into `2026-11-20 16:33:00.34 +0000 UTC`, like Go's time.Time. */
export function goTime(rfc3339: string): string {
  return rfc3339.replace("T", " ").replace(/Z$/, " +0000 UTC");
}

function goText(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(goText).join(" ")}]`;
  if (isRecord(value) && !(value instanceof TemplateObject)) {
    return `map[${Object.keys(value)
      .sort()
      .map((key) => `${key}:${goText(value[key])}`)
      .join(" ")}]`;
  }
  return value === null || value === undefined ? "<nil>" : String(value as string);
}
