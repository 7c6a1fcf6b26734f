// The rules of the import graph (docs/internals/architecture.md, "Areas"). Pure: files in,
// violations out, so that each rule can be shown to fail on a planted tree.

import type { Import, SourceFile } from "./source.ts";

/** A sentence that names the file, what it does, and the rule. */
export type Violation = string;

const manager = ["base", "gen", "model", "store"];

/** Area → areas it may import besides itself. `manager/*` stands for every directory of manager. */
export const mayImport: Readonly<Record<string, readonly string[]>> = {
  base: [],
  gen: [],
  gotemplate: [],
  model: ["base", "gen", "gotemplate"],
  docker: ["base", "gen", "model"],
  compose: ["base", "model", "docker"],
  raft: ["base", "gen"],
  engine: ["base"],
  restic: ["base", "gen", "model"],
  store: ["base", "gen", "model"],
  scheduler: ["base", "gen", "model", "store"],
  "manager/*": manager,
  manager: [...manager, "scheduler", "raft", "manager/*"],
  // This area is not a loop. It only reads, and asks the loops' own pure functions what they would do.
  "manager/insight": [
    ...manager,
    "docker",
    "scheduler",
    "manager/control",
    "manager/volumes",
    "manager/orchestrator",
    "manager/rebalancer",
  ],
  "manager/orchestrator": [...manager, "scheduler"],
  "manager/autoscaler": [...manager, "docker", "scheduler", "manager/orchestrator"],
  "manager/volumes": [...manager, "scheduler", "manager/control"],
  "manager/rebalancer": [...manager, "scheduler", "manager/orchestrator"],
  "manager/backups": [...manager, "docker", "scheduler", "manager/control", "manager/volumes"],
  "manager/sites": [...manager, "manager/insight"],
  "manager/traffic": [...manager, "docker", "manager/orchestrator"],
  "manager/erasure": [...manager, "docker", "manager/control", "manager/backups"],
  "manager/usage": [...manager, "docker"],
  "manager/journal": [...manager, "docker", "raft", "manager/control", "manager/usage"],
  "manager/warnings": [...manager, "docker", "manager/control", "manager/insight", "manager/usage"],
  "manager/notifier": [...manager, "docker", "manager/control"],
  "manager/members": [...manager, "raft", "manager/control", "manager/safeguards"],
  "manager/state-file": [...manager, "raft", "manager/control", "manager/members"],
  worker: ["base", "gen", "model", "engine"],
  rpc: ["base", "gen", "model"],
  api: ["base", "gen", "model", "docker", "engine", "manager/control"],
  daemon: [
    "base",
    "gen",
    "model",
    "docker",
    "raft",
    "engine",
    "store",
    "scheduler",
    "manager",
    "manager/*",
    "worker",
    "restic",
    "rpc",
    "api",
  ],
  cli: ["base", "gotemplate", "model", "docker", "compose"],
};

/** Each part of `migration` plugs into one area, and follows the rules of that area. */
const migrationParts: Readonly<Record<string, string>> = {
  api: "api",
  cli: "cli",
  control: "manager/control",
  docker: "docker",
  insight: "manager/insight",
  model: "model",
  worker: "worker",
};

/** The only files of the core that may import `migration`, each with its part. */
export const migrationEntries: Readonly<Record<string, string>> = {
  "api/routes/index.ts": "api",
  "cli/commands/index.ts": "cli",
  "manager/control/control.ts": "control",
  "manager/dispatcher/session-state.ts": "model",
  "manager/insight/explain/explain.ts": "insight",
  "manager/insight/index.ts": "insight",
  "manager/insight/problems/other-kinds.ts": "insight",
  "manager/service-metrics.ts": "model",
  "worker/worker.ts": "worker",
};

/** A read of the stored fields of a migration, also by destructuring. */
const MIGRATION_FIELDS = /\.(?:imported|moveIn)\b|[{,]\s*(?:imported|moveIn)\s*[,}]|\bImportedPorts\b/;

/** Packages without any contact to the outside, and the areas that may use them. "*" stands for all areas. */
const purePackages: Readonly<Record<string, readonly string[]>> = {
  long: ["gen"],
  "protobufjs/minimal.js": ["gen"],
  yaml: ["*"],
  "@exodus/bytes/encoding-lite.js": ["base"],
  "ipaddr.js": ["base"],
  croner: ["model"],
  tinyqueue: ["base"],
};

/** Files that use packages of the outside only to compute, each with those packages. */
const pureUses: Readonly<Record<string, readonly string[]>> = {
  "manager/control/payloads/revocations.ts": ["node:crypto"],
  "store/certificates/bundle.ts": ["node:crypto", "node:tls"],
  "worker/network/tunnel/handshake.ts": ["node:crypto", "@noble/hashes/blake2.js"],
  "worker/network/tunnel/keys.ts": ["node:crypto"],
  "worker/logs/retained/segment.ts": ["node:zlib"],
};

/**
 * The only files that may start a program themselves, each with its reason. Other files use `base/host`, which bounds a
 * program, ends it with the daemon, and takes the daemon's raised priority from it.
 */
export const programStarters: Readonly<Record<string, string>> = {
  "base/host/run-program.ts": "starts short programs for the others",
  "base/host/supervised.ts": "starts long programs for the others",
  "cli/host/ssh/connection.ts": "the CLI has no raised priority, and shares its terminal",
  "cli/host/ssh/pool.ts": "the CLI has no raised priority, and shares its terminal",
  "cli/host/ssh/tunnel.ts": "the CLI has no raised priority, and shares its terminal",
  "cli/host/terminal.ts": "the CLI has no raised priority, and shares its terminal",
  "cli/images/docker-cli.ts": "the CLI has no raised priority, and shares its terminal",
  "engine/docker/input-guard.ts": "must act after the daemon's death",
  "worker/host/lasting-process.ts":
    "the name server and the guard of the leases outlive the daemon, and must act on a busy host",
  "worker/network/host/name-server/main.ts": "starts its own successor",
  "worker/network/host/name-server/sockets.ts": "gets sockets over Node's IPC channel",
  "worker/network/host/path-probes.ts": "gets sockets over Node's IPC channel",
  "worker/volumes/transfer/host/pause-guard.ts": "must resume containers after the daemon's death, also on a busy host",
};

const foreignText = "another program gives only a text";
const ownText = "the file also writes that text, which is stored";
const wordsOnly = "the match only shapes another message";

/** The only files that may compare a message with a literal, each with its reason. */
export const messageReaders: Readonly<Record<string, string>> = {
  "base/errors.ts": foreignText,
  "cli/commands/service/run-session.ts": foreignText,
  "cli/errors.ts": foreignText,
  "cli/explain/explain-text.ts": wordsOnly,
  "cli/images/docker-cli.ts": foreignText,
  "daemon/storage/free-space.ts": foreignText,
  "engine/docker/engine.ts": foreignText,
  "engine/docker/errors.ts": foreignText,
  "manager/certificates/check.ts": foreignText,
  "manager/insight/images/login-hints.ts": foreignText,
  "manager/orchestrator/update/failure.ts": wordsOnly,
  "migration/cli/logins.ts": foreignText,
  "migration/cli/reader-spec.ts": foreignText,
  "model/cluster/registry-errors.ts": foreignText,
  "model/tasks/errors.ts": ownText,
  "model/volumes/archives.ts": ownText,
  "worker/images/collector.ts": foreignText,
  "worker/network/host-firewall/native-rules.ts": foreignText,
  "worker/sites/host/haproxy.ts": foreignText,
};

/** Globals that read a clock, wait, draw random values or reach the outside without an import. */
export const OUTSIDE_GLOBALS =
  /(?<![.#\w$"'])(Date\.now\(|new Date\(\s*\)|Math\.random\(|setTimeout\(|setInterval\(|setImmediate\(|performance\.now\(|process\.\w|crypto\.\w|AbortSignal\.timeout\(|console\.\w)/;

/** All violations in a tree, in the order of the files. */
export function violations(files: readonly SourceFile[]): Violation[] {
  return [
    ...files.flatMap((file) => rules.flatMap((rule) => rule(file))),
    ...circles(files),
    ...commandsInDeploys(files),
  ];
}

const rules: readonly ((file: SourceFile) => Violation[])[] = [
  importsAllowedAreas,
  entersThroughIndex,
  keepsEdgesAtTheEdge,
  touchesOutsideAtTheEdge,
  usesGrpcInRpc,
  startsProgramsInListedFiles,
  matchesNoMessage,
  indexExplains,
  keepsMigrationOut,
  readsReplacementsInOnePlace,
];

/** `store/log.ts` → `store`; a directory of manager is an area of its own. */
export function areaOf(path: string): string {
  const [first = "", second = "", third] = path.split("/");
  if (first === "migration") return migrationParts[second] ?? first;
  return first === "manager" && third !== undefined ? `${first}/${second}` : first;
}

/** Directories that may touch the outside world. */
export function isEdge(path: string): boolean {
  return /(^|\/)host\//.test(path) || /^(engine\/docker|rpc|daemon|cli|migration\/cli)\//.test(path);
}

function importsAllowedAreas(file: SourceFile): Violation[] {
  return foreign(file)
    .filter(({ target }) => !(isEdge(file.path) && target.startsWith("gen/perl/")))
    .filter((each) => !isAllowedArea(file.path, each))
    .map(({ target }) => `${file.path} imports ${target}: ${areaOf(file.path)} may not import ${areaOf(target)}`);
}

function isAllowedArea(path: string, { target }: Import): boolean {
  const from = areaOf(path);
  const to = areaOf(target);
  const allowed = mayImport[from] ?? (from.startsWith("manager/") ? mayImport["manager/*"] : undefined) ?? [];
  if (from === "raft" && to === "gen") return target.startsWith("gen/skep/raft/");
  return allowed.includes(to) || (to.startsWith("manager/") && allowed.includes("manager/*"));
}

function entersThroughIndex(file: SourceFile): Violation[] {
  return foreign(file)
    .filter(({ target }) => areaOf(target) !== "gen" && !target.endsWith("/index.ts"))
    .map(({ target }) => `${file.path} imports ${target}: areas are entered through their index.ts`);
}

/** A core that imported an edge would hide its contact with the outside. (`engine` chooses between its two edges.) */
function keepsEdgesAtTheEdge(file: SourceFile): Violation[] {
  if (isEdge(file.path) || areaOf(file.path) === "engine") return [];
  return file.imports
    .filter(({ target, isOurs, isTypeOnly }) => isOurs && !isTypeOnly && isEdge(target))
    .map(({ target }) => `${file.path} imports ${target}: only an edge may import an edge`);
}

function touchesOutsideAtTheEdge(file: SourceFile): Violation[] {
  if (isEdge(file.path)) return [];
  const area = areaOf(file.path);
  const isPure = ({ target }: Import): boolean => {
    const users = purePackages[target] ?? [];
    if (pureUses[file.path]?.includes(target)) return true;
    return users.includes("*") || users.includes(area) || (target === "@grpc/grpc-js" && isService(file.path));
  };
  const packages = file.imports
    .filter((each) => !each.isOurs && !isPure(each))
    .map(({ target }) => `${file.path} imports ${target}: only host/ folders, engine/docker, rpc, daemon and cli may`);
  const used = area === "gen" ? null : OUTSIDE_GLOBALS.exec(file.code);
  return used === null
    ? packages
    : [...packages, `${file.path} uses ${used[0]}: time, chance and I/O come in through the constructor`];
}

function usesGrpcInRpc(file: SourceFile): Violation[] {
  const area = areaOf(file.path);
  return file.imports
    .filter(({ target }) =>
      target === "@grpc/grpc-js" ? area !== "rpc" && !isService(file.path) : isService(target) && area !== "rpc",
    )
    .map(({ target }) => `${file.path} imports ${target}: only rpc speaks gRPC`);
}

function startsProgramsInListedFiles({ path, imports }: SourceFile): Violation[] {
  return startsPrograms(imports) && programStarters[path] === undefined
    ? [`${path} imports child_process: start programs with base/host, or list the file in programStarters`]
    : [];
}

export function startsPrograms(imports: readonly Import[]): boolean {
  return imports.some(({ target, isTypeOnly }) => /^(node:)?child_process$/.test(target) && !isTypeOnly);
}

const MESSAGE = String.raw`(?:messageOf\([^()]*\)|\b(?:[mM]essage|err|[eE]rror|[rR]eason|why|warning|stderr)\b)`;
/** A message that is searched for a string, which is blank here, or for a regular expression. */
export const MATCHED_MESSAGE = new RegExp(
  String.raw`${MESSAGE}\??\.(?:includes|startsWith|endsWith|match)\((?:\s+\)|/)|\.(?:test|exec)\([\w.?]*${MESSAGE}`,
);

/** A reworded message would silently change the way that the code takes. */
function matchesNoMessage({ path, code }: SourceFile): Violation[] {
  return !path.startsWith("gen/") && messageReaders[path] === undefined && MATCHED_MESSAGE.test(code)
    ? [`${path} matches the text of a message: use an ErrorCode, or a function beside the writer of that text`]
    : [];
}

function indexExplains(file: SourceFile): Violation[] {
  const isAreaIndex = file.path === `${areaOf(file.path)}/index.ts` && areaOf(file.path) !== "gen";
  return isAreaIndex && !file.opensWithComment
    ? [`${file.path} opens without the paragraph that says what this is, what must stay true, where to start`]
    : [];
}

/** The core knows a staged service and a slot's required node. */
function keepsMigrationOut({ path, imports, code }: SourceFile): Violation[] {
  if (/^(migration|gen)\//.test(path)) return [];
  const part = migrationEntries[path];
  const entered = imports
    .filter(
      ({ target, isOurs }) => isOurs && target.startsWith("migration/") && target !== `migration/${part}/index.ts`,
    )
    .map(({ target }) => `${path} imports ${target}: the migration plugs in only at the files of migrationEntries`);
  const read = part !== undefined || path === "model/services/staging.ts" ? null : MIGRATION_FIELDS.exec(code);
  return read === null ? entered : [...entered, `${path} reads ${read[0]}: the core asks model/services/staging.ts`];
}

/** A read of the stored fields that say which task replaces which, also by destructuring. */
const REPLACEMENT_FIELDS =
  /\brestart\??\.replaces\b|(?<!"task|\.\.)\.(?:replacement|targetNodeId)\b|\{[^{}]*\b(?:replaces|replacement|targetNodeId)\b[^{}]*\}(?: = \w*\.?(?:task|restart)\b|: Task\b)/;

function readsReplacementsInOnePlace({ path, code }: SourceFile): Violation[] {
  const read = /^(gen\/|model\/replacement\.ts|store\/migrations\/tasks\.ts)/.test(path)
    ? null
    : REPLACEMENT_FIELDS.exec(code);
  return read === null ? [] : [`${path} reads ${read[0]}: only model/replacement.ts reads what replaces what`];
}

function isService(path: string): boolean {
  return /^gen\/.*_service\.ts$/.test(path);
}

function foreign(file: SourceFile): Import[] {
  return file.imports.filter(({ target, isOurs }) => isOurs && areaOf(target) !== areaOf(file.path));
}

type Graph = ReadonlyMap<string, ReadonlySet<string>>;

/** Finds areas that reach themselves over imports of values, and files that reach themselves over any imports. */
function circles(files: readonly SourceFile[]): Violation[] {
  const areas = graphOf(files, (file) => [
    areaOf(file.path),
    foreign(file).flatMap(({ target, isTypeOnly }) => (isTypeOnly ? [] : [areaOf(target)])),
  ]);
  const imports = graphOf(files, (file) => [
    file.path.replace(/\.tsx$/, ".ts"),
    file.imports.flatMap(({ target, isOurs }) => (isOurs && target !== file.path ? [target] : [])),
  ]);
  return [
    ...inCircles(areas).map((area) => `${area} imports itself over other areas: no circles between areas`),
    ...inCircles(imports).map((path) => `${path} imports itself over other files: no circles between files`),
  ];
}

/** Commands call the deploy path. It never calls back, not even through the files that it imports. */
function commandsInDeploys(files: readonly SourceFile[]): Violation[] {
  const imports = graphOf(files, (file) => [file.path, file.imports.map(({ target }) => target)]);
  const used = new Set([...imports.keys()].filter((path) => path.startsWith("cli/deploy/")));
  const found: Violation[] = [];
  for (const path of used)
    for (const target of imports.get(path) ?? []) {
      if (target.startsWith("cli/commands/")) found.push(`${path} imports ${target}: cli/deploy may not use a command`);
      else if (target.startsWith("cli/")) used.add(target);
    }
  return found;
}

function graphOf(files: readonly SourceFile[], edgesOf: (file: SourceFile) => [string, readonly string[]]): Graph {
  const graph = new Map<string, Set<string>>();
  for (const file of files) {
    const [from, targets] = edgesOf(file);
    graph.set(from, new Set([...(graph.get(from) ?? []), ...targets]));
  }
  return graph;
}

function inCircles(graph: Graph): readonly string[] {
  return [...graph.keys()].filter((node) => reaches(graph, node));
}

function reaches(edges: Graph, start: string): boolean {
  const seen = new Set<string>();
  const next = [...(edges.get(start) ?? [])];
  for (let node = next.pop(); node !== undefined; node = next.pop()) {
    if (node === start) return true;
    if (seen.has(node)) continue;
    seen.add(node);
    next.push(...(edges.get(node) ?? []));
  }
  return false;
}
