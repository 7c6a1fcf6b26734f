// Makes a user's shell script from a seed: deploys of a changing project, daily commands, and checks of the result.

import { SeededRandom } from "../../../../src/sim/random.js";
import {
  drawProject,
  editProject,
  filesOf,
  isBroken,
  login,
  mistakes,
  one,
  type Project,
  targetOf,
} from "./project.js";

export interface Step {
  /** What the step does, such as `deploy`, `scale` or `request`. */
  readonly kind: string;
  /** The shell line whose exit code counts. */
  readonly line: string;
  /** Shell lines that come first and must succeed. */
  readonly setUp?: string;
  readonly stack: string;
  /** A step that only reads can be repeated. Columns of a `table`, fields of `json` and all of a `view` count too. */
  readonly reads?: "exit code" | "table" | "json" | "view";
  /** For a deploy: what it deploys, from which folder, and the edit since the last deploy. */
  readonly deploys?: { readonly project: Project; readonly folder: string; readonly edit: string };
  /** For a deploy that should succeed: the lines of a view that describe its project files. */
  readonly intendedView?: readonly string[];
}

interface State {
  readonly random: SeededRandom;
  /** `old-skep` is always the release's CLI, as in a CI job that nobody has upgraded. */
  readonly cli: "skep" | "old-skep" | "docker";
  readonly stack: string;
  readonly project: Project;
}

const rounds = 4;

/** The names of its stacks begin with `prefix`. */
export function scriptOf(seed: number, prefix = ""): readonly Step[] {
  const random = new SeededRandom(seed);
  const cli = one(random, ["skep", "skep", "skep", "old-skep", "docker"] as const);
  const folders = one(random, ["one", "releases", "releases", cli === "docker" ? "one" : "laptop"]);
  const hasGit = random.chance(0.5);
  const stacks = (random.chance(0.3) ? ["prod", "staging"] : ["prod"]).map((name) => `${prefix}${name}${seed}`);
  let kept = drawProject(random);
  const steps: Step[] = [];
  for (let round = 0; round < rounds; round++) {
    const { project, edit } = round < stacks.length ? { project: kept, edit: "none" } : editProject(kept, random);
    if (!mistakes.includes(edit)) kept = project;
    const state = { random, cli, project, stack: stacks[round] ?? one(random, stacks) };
    const folder = folders === "releases" ? `releases/${round + 1}` : folders;
    steps.push(
      ...deploy(state, folder, hasGit, edit),
      ...(round < stacks.length ? uploads(state) : []),
      ...checks(state),
    );
    if (round > 0 && random.chance(0.8)) steps.push(dailyCommand(state), ...checks(state));
  }
  return steps;
}

function deploy({ random, cli, stack, project }: State, folder: string, hasGit: boolean, edit: string): Step[] {
  const files = Object.entries(filesOf(project));
  const setUp = [
    // With Docker's CLI, no missing folder is created.
    `mkdir -p ${folder} && cd ${folder} && mkdir -p conf html${cli === "docker" ? " data" : ""}`,
    ...files.map(([path, text]) => `cat > ${path} <<'END'\n${text}\nEND`),
    ...(hasGit
      ? [`git init -q && git add ${files.map(([path]) => path).join(" ")} && git commit -q --allow-empty -m edit`]
      : []),
  ].join("\n");
  const from = `cd ${folder} && ${folder === "laptop" ? "on-laptop " : ""}${cli} stack`;
  const flags = `-c compose.yaml${random.chance(0.8) ? " --prune" : ""}`;
  const timeout = `--timeout ${project.services.some(isBroken) ? "10s" : "5m"}`;
  // Docker's CLI would wait forever for a task that cannot start.
  const wait =
    cli === "docker" ? "--detach" : one(random, [timeout, timeout, timeout, `${timeout} --quiet`, "--detach"]);
  const shared = { stack, setUp, deploys: { project, folder, edit } };
  const plan = { ...shared, kind: "plan", line: `${from} plan ${flags} ${stack}`, reads: "exit code" } as const;
  const step = { ...shared, kind: "deploy", line: `${from} deploy ${flags} ${wait} ${stack}` };
  return cli !== "docker" && random.chance(0.25) ? [plan, step] : [step];
}

function dailyCommand({ random, cli, stack, project }: State): Step {
  const service = `${stack}_${one(random, project.services).name}`;
  const skep = cli === "docker" ? "skep" : cli;
  // A command that waits would wait long for a service that cannot start.
  const isDetached = project.services.some(isBroken);
  const flag = isDetached ? " --detach" : "";
  const [kind, line] = one(random, [
    ["stack rollback", `${skep} stack rollback --timeout 5m ${stack}`],
    ["stack rollback", `${skep} stack rollback --timeout 5m ${stack}`],
    ["stack rollback", `${skep} stack rollback --timeout 5m --force --to 1 ${stack}`],
    ["service rollback", `${cli} service rollback${cli === "docker" ? " --detach" : flag} ${service}`],
    ["scale", `${cli} service scale${flag} ${service}=${one(random, [0, 2, 2])}`],
    ["update", `${cli} service update${flag} ${one(random, ["--force", "--env-add A=1"])} ${service}`],
    ["stop", `${skep} stack stop ${stack} && ${skep} stack start${flag} ${stack}`],
    ["run", `${skep} service run ${service} sh -c 'exit ${one(random, [0, 3])}'`],
    ["stack rm", `${cli} stack rm ${stack}`],
    ["stack rm", `${skep} stack rm --volumes ${stack}`],
  ] as const);
  return { kind, line, stack };
}

/** Users put a file into each place for data. Later checks look for it. */
function uploads({ stack, project }: State): Step[] {
  return placesOf(project).map(({ name, path }) => ({
    kind: "upload",
    line: `skep service exec ${stack}_${name} touch ${path}/upload`,
    stack,
  }));
}

function checks({ random, cli, stack, project }: State): Step[] {
  const check = (kind: string, line: string, reads: Step["reads"] = "exit code") => ({ kind, line, stack, reads });
  const { name, mounts } = one(random, project.services);
  const exec = (service: string) => `skep service exec ${stack}_${service}`;
  const files = { "/conf": "/conf/app.conf", "/html": "/html/index.html", "/app.json": "/app.json" };
  const file = random.pick(Object.entries(files).filter(([target]) => mounts.map(targetOf).includes(target)))?.[1];
  const place = random.pick(placesOf(project));
  const hasSite = project.services.some(({ labels }) => "skep.http" in labels);
  const table = one(random, [`stack services ${stack}`, `stack ps ${stack}`, `service ps ${stack}_${name}`]);
  return [
    ...(hasSite ? ["/", "/api/", "/admin/"] : []).map((path) => check("request", `get ${stack}.test${path}`)),
    ...(hasSite ? [check("login", `get ${stack}.test/ --user ${login}`)] : []),
    ...(place ? [check("data", `${exec(place.name)} test -f ${place.path}/upload`)] : []),
    ...(file ? [check("settings", `${exec(name)} grep -qw ${project.version} ${file}`)] : []),
    ...(random.chance(0.4) ? [check("table", `${cli} ${table}`, "table")] : []),
    check("view", "task-view", "view"),
  ];
}

/** Replicas do not share a volume without a name, so it would be chance which of them a command meets. */
function placesOf({ services }: Project): { readonly name: string; readonly path: string }[] {
  return services.flatMap(({ name, image, replicas, mounts }) => [
    ...(mounts.map(targetOf).includes("/data") ? [{ name, path: "/data" }] : []),
    ...(image.startsWith("blog") && replicas === 1 ? [{ name, path: "/uploads" }] : []),
  ]);
}
