// Finds the images and files that a Dockerfile reads. It refuses nothing, because BuildKit validates the file. Pure.

import { tryParseJson } from "../../base/index.ts";

/** An argument that doubles itself on each line must not fill the memory. */
const valueLengthMax = 4096;
const nestingMax = 8;

interface Stage {
  readonly name: string | undefined;
  readonly base: string;
  /** What its `COPY --from` and `RUN --mount` name. */
  readonly sources: string[];
  /** What it reads from the build context. */
  readonly paths: string[];
}

export interface DockerfileUse {
  /** Absent: the last stage. */
  readonly target: string | undefined;
  readonly args: ReadonlyMap<string, string>;
}

/** Lists the images of the target's stage, and of the stages that it needs. */
export function imagesInDockerfile(text: string, use: DockerfileUse): readonly string[] {
  return inputsOf(text, use).images;
}

/** Lists the patterns that those stages read from the build context. Variables in them are not expanded. */
export function pathsInDockerfile(text: string, use: DockerfileUse): readonly string[] {
  return inputsOf(text, use).paths;
}

function inputsOf(text: string, { target, args }: DockerfileUse) {
  const stages = stagesOf(text, args);
  const places = new Map(stages.map(({ name }, at) => [name, at]));
  const images = new Set<string>();
  const needed = new Set([target ? (places.get(target.toLowerCase()) ?? -1) : stages.length - 1]);
  for (const at of needed) {
    const stage = stages[at];
    if (stage === undefined) continue;
    // FROM sees only the stages above it.
    const parent = places.get(stage.base.toLowerCase()) ?? at;
    if (parent < at) needed.add(parent);
    else images.add(stage.base);
    for (const source of stage.sources) {
      const other = /^\d+$/.test(source) ? Number(source) : places.get(source.toLowerCase());
      if (other === undefined) images.add(source);
      else needed.add(other);
    }
  }
  return { images: [...images], paths: [...needed].flatMap((at) => stages[at]?.paths ?? []) };
}

/** Lists the names of all stages. */
export function stageNames(text: string): readonly string[] {
  return stagesOf(text, new Map()).flatMap(({ name }) => name ?? []);
}

function stagesOf(text: string, args: DockerfileUse["args"]): readonly Stage[] {
  const stages: Stage[] = [];
  // The platform's arguments, such as TARGETARCH, need no ARG instruction.
  const values = new Map([...args].filter(([name]) => name.startsWith("TARGET")));
  for (const [keyword = "", ...words] of instructionsOf(text)) {
    // Moves the leading flags, such as `--from=build`, out of `words`.
    const flags = words.splice(
      0,
      words.findIndex((word) => !word.startsWith("--")),
    );
    const verb = keyword.toUpperCase();
    const stage = stages.at(-1);
    for (const path of contextPaths(verb, flags.map(unquoted), words)) stage?.paths.push(path);
    if (verb === "FROM")
      stages.push({ name: words[2]?.toLowerCase(), base: expand(words[0] ?? "", values), sources: [], paths: [] });
    else if (stage)
      for (const flag of flags)
        stage.sources.push(...(/(?:^--|^--mount=|,)from=([^,]+)/i.exec(unquoted(flag))?.slice(1) ?? []));
    else if (verb === "ARG") for (const word of words) declare(word, args, values);
  }
  return stages;
}

function contextPaths(verb: string, flags: readonly string[], words: readonly string[]): readonly string[] {
  // `RUN --mount` reads the context only as a bind mount without `from`. Without a `source`, it reads all of it.
  if (verb === "RUN")
    return flags
      .filter((flag) => flag.startsWith("--mount=") && !/[=,](from=|type=(?!bind))/.test(flag))
      .map((flag) => /[=,](?:source|src)=([^,]*)/.exec(flag)?.[1] ?? ".");
  // With --exclude, it is not certain that any one file is read.
  if (!["COPY", "ADD"].includes(verb) || flags.some((flag) => /^--(from|exclude)=/.test(flag))) return [];
  const json = tryParseJson(words.join(" "));
  return (Array.isArray(json) ? json.filter((each) => typeof each === "string") : words.map(unquoted)).slice(0, -1);
}

function declare(word: string, args: DockerfileUse["args"], values: Map<string, string>): void {
  const [name = "", ...rest] = word.split("=");
  const value = args.get(name) ?? (rest.length > 0 ? expand(rest.join("="), values) : undefined);
  if (value !== undefined) values.set(name, value);
}

/** Yields the words of each instruction, without comments and here-documents. */
function* instructionsOf(text: string): Generator<string[]> {
  // The directive "# escape=`" at the top of the file changes the character that continues a line.
  const continuation = /^(?:#.*\r?\n){0,3}#[ \t]*escape[ \t]*=[ \t]*`/i.test(text) ? "`" : "\\";
  let joined = "";
  let documentEnds: string[] = [];
  for (const line of text.split("\n").map((each) => each.trimEnd())) {
    if (documentEnds.length > 0) {
      if (line.replace(/^\t+/, "") === documentEnds[0]) documentEnds.shift();
    } else if (/^\s*(#|$)/.test(line)) continue;
    else if (line.endsWith(continuation)) joined += line.slice(0, -1);
    else {
      // Splits at blanks, except within quotes, after a backslash, and in `<< EOF`.
      const words = `${joined}${line}`.match(/(?:<<-?[ \t]*|\\.|"[^"]*"|'[^']*'|\S)+/g) ?? [];
      joined = "";
      if (/^(RUN|COPY|ADD|ONBUILD)$/i.test(words[0] ?? ""))
        documentEnds = words.flatMap((word) => /^\d*<<-?\s*([\w.-]+)$/.exec(unquotedEnd(word))?.[1] ?? []);
      yield words;
    }
  }
}

/** Replaces `$NAME` and `${NAME}` with the operators `-`, `+` and `?`, from the inside out. */
function expand(word: string, values: ReadonlyMap<string, string>): string {
  let text = unquoted(word).slice(0, valueLengthMax);
  const variable = /\$(\w+)|\$\{(\w+)(?:(:?)([-+?])([^${}]*))?\}/g;
  for (let depth = 0; depth < nestingMax && text.includes("$"); depth++) {
    const replaced = text.replace(
      variable,
      (_, ...[bare, name, colon, operator, other = ""]: (string | undefined)[]) => {
        const value = values.get(bare ?? name ?? "");
        const isSet = colon ? Boolean(value) : value !== undefined;
        if (operator === "+") return isSet ? other : "";
        return operator === "-" && !isSet ? other : (value ?? "");
      },
    );
    text = replaced.slice(0, valueLengthMax);
  }
  return text;
}

function unquoted(word: string): string {
  return word.replace(/["']/g, "");
}

/** `<<"EOF"` begins a here-document, and `"<<EOF"` does not. */
function unquotedEnd(word: string): string {
  return word.slice(0, 1) + unquoted(word.slice(1));
}
