// Everyday commands on a project of six services, beside Docker Compose. Each side has one host, and they take turns.
//   npm run bench -- compose [--rounds 5] [--only commands,trips] [--steps restart,ps] [--beside COMMIT]
//   npm run bench -- compose --only growth [--rounds 5] [--steps status,plan,running,neighbour,project] [--beside COMMIT]
// `growth` compares the leader's CPU time in a small and a large swarm instead (support/growth.ts).
// A commit without `skep compose` runs the equivalent commands for stacks and services.
// The checkout runs its deploys a second time with `--wait-monitor 0`. In those rows, the other sides have no such flag.
// Exits 1 when an aim is missed. Meant for a quiet machine.

import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { Project } from "../test/e2e/support/builds.ts";
import { busybox, eventually, type Host, realHosts, startHosts } from "../test/e2e/support/index.ts";
import { programPath } from "../test/support/programs.ts";
import { besideOption, versionsOf } from "./support/beside.ts";
import { median } from "./support/cluster.ts";
import { image, plainFile, shopFile } from "./support/compose-files.ts";
import { measureGrowth } from "./support/growth.ts";
import { align, type Measured, note } from "./support/report.ts";
import { countRoundTrips } from "./support/round-trips.ts";
import { skep, type Version } from "./support/side.ts";

const { values: flags } = parseArgs({
  options: {
    rounds: { type: "string", default: "5" },
    only: { type: "string", default: "commands,trips" },
    steps: { type: "string" },
    ...besideOption,
  },
});

interface Side {
  readonly name: string;
  readonly host: Host;
  readonly socket: string;
  /** The command of a step. */
  readonly command: (step: Lines) => readonly string[];
}

interface Lines {
  /** Absent: the baseline is an empty Node. */
  readonly compose?: string;
  readonly swarm: string;
}

interface Step extends Lines {
  readonly name: string;
  /** Skep's highest acceptable time, given that of the baseline. */
  readonly aim: (baselineMs: number) => number;
  /** A round takes the median of this many runs. */
  readonly runs?: number;
  readonly file?: string;
}

const baseline = "baseline";
const monitorMs = 5_000;
const noMonitor = "--wait-monitor 0";
const roundTripsMax = 5;
const deploy = { compose: "up --wait", swarm: "stack deploy shop", aim: (ms: number) => ms + monitorMs };
const list = { runs: 5, aim: (ms: number) => 2 * ms };
const noSlower = { aim: (ms: number) => ms };
const faster = { runs: 5, aim: (ms: number) => 0.9 * ms };
const oneOff = { ...noSlower, swarm: "service run -T shop_worker true" };
const down = { ...noSlower, name: "down", compose: "down --volumes", swarm: "stack rm --volumes shop" };
const steps: readonly Step[] = [
  { ...deploy, name: "first deploy", file: shopFile("old") },
  { ...deploy, name: "changed variable", file: shopFile("new") },
  { ...list, name: "service ls", swarm: "service ls" },
  { ...list, name: "stack ps", swarm: "stack ps shop" },
  { ...faster, name: "ps", compose: "ps", swarm: "stack ps shop" },
  { ...faster, name: "exec", compose: "exec -T web true", swarm: "service exec -T shop_web true" },
  { ...oneOff, name: "run", compose: "run --rm -T worker true" },
  { ...oneOff, name: "run --no-deps", compose: "run --rm -T --no-deps worker true" },
  { ...noSlower, name: "restart", compose: "restart worker", swarm: "service restart shop_worker", runs: 5 },
  down,
];
/** A step with a file is a deploy. */
const unmonitored = steps
  .filter(({ file }) => file)
  .map((step) => ({
    ...step,
    ...noSlower,
    name: `${step.name}, ${noMonitor}`,
    compose: `${step.compose} ${noMonitor}`,
  }));

const versions = versionsOf(flags.beside);
if (flags.only === "growth")
  process.exit((await measureGrowth(versions, Number(flags.rounds), flags.steps?.split(","))) ? 0 : 1);
const found = realHosts();
if (!found.ok) {
  console.error(`no real hosts: ${found.why}`);
  process.exit(2);
}
const measured: Measured = new Map();
{
  await using hosts = await startHosts(versions.length + 1, { images: [busybox] });
  await Promise.all(hosts.all.map(publishImage));
  const own = await Promise.all(versions.map((version, at) => skepSide(version, hosts.host(at + 2))));
  const sides = [composeSide(hosts.host(1)), ...own];
  for (let round = 1; flags.only.includes("commands") && round <= Number(flags.rounds); round++)
    for (const side of sides) await timeSteps(side);
  if (flags.only.includes("trips")) await Promise.all(sides.map(countUnchangedDeploys));
}
report();

/** A deploy looks the image up in its registry. */
async function publishImage(host: Host): Promise<void> {
  const server = [
    process.execPath,
    resolve("test/e2e/support/registry-server.mjs"),
    "5000",
    join(host.directory, "registry"),
    "",
  ];
  await host.start(server, join(host.directory, "registry.log"));
  await host.docker(["tag", busybox.name, image], { to: "engine" });
  await eventually(() => host.docker(["push", image], { to: "engine" }), {
    what: "the registry takes the image",
    withinMs: 60_000,
  });
}

function composeSide(host: Host): Side {
  const command = ({ compose }: Lines) =>
    compose ? [programPath("docker-compose-2"), ...compose.split(" ")] : [process.execPath, "-e", ""];
  return { name: baseline, host, socket: host.engine.socketPath, command };
}

async function skepSide({ name, program }: Version, host: Host): Promise<Side> {
  // Users start the shell script beside bin/skep.js.
  const launcher = program.at(-1)?.replace(/\.js$/, "") ?? "";
  host.daemon.program = program;
  await host.startDaemon();
  await host.skep(["swarm", "init", "--advertise-addr", host.address]);
  const hasCompose = (await host.exec([launcher, "compose", "version"], { mayFail: true })).code === 0;
  const command = ({ compose, swarm }: Lines) => [
    launcher,
    ...(hasCompose && compose ? `compose ${compose}` : swarm).split(" "),
  ];
  return { name, host, socket: host.daemon.socketPath, command };
}

function projectOf({ host, socket }: Side, name: string): Project {
  return new Project(host, name, { DOCKER_HOST: `unix://${socket}` });
}

async function timeSteps(side: Side): Promise<void> {
  const names = flags.steps && ["first deploy", ...flags.steps.split(","), "down"];
  const chosen = steps.filter(({ name }) => !names || names.includes(name));
  const unmonitoredOf = ({ file }: Step) => unmonitored.filter((each) => each.file === file);
  const hasFlag = side.name === skep.name;
  for (const step of chosen) {
    const ms = await timeStep(side, step);
    for (const { name } of [step, ...(hasFlag ? [] : unmonitoredOf(step))]) note(measured, name, side.name, ms);
  }
  if (!hasFlag) return;
  for (const step of chosen.flatMap(unmonitoredOf)) note(measured, step.name, side.name, await timeStep(side, step));
  await projectOf(side, "shop").exec(side.command(down));
}

async function timeStep(side: Side, step: Step): Promise<number> {
  const project = projectOf(side, "shop");
  // The host's shell takes the time, so that entering its namespaces does not count.
  const timed = ["bash", "-c", 'unset NODE_EXTRA_CA_CERTS; LC_NUMERIC=C TIMEFORMAT=%3R; time "$@"', "bash"];
  if (step.file) project.write({ "compose.yaml": step.file });
  const times: number[] = [];
  while (times.length < (step.runs ?? 1)) {
    const { stderr } = await project.exec([...timed, ...side.command(step)]);
    times.push(1000 * Number(stderr.trimEnd().split("\n").at(-1)));
  }
  console.log(`${side.name}, ${step.name}: ${median(times).toFixed(0)} ms`);
  return median(times);
}

async function countUnchangedDeploys(side: Side): Promise<void> {
  for (const kind of side.name === baseline ? [undefined] : ["stack deploy", "compose up"]) {
    const name = kind === "stack deploy" ? "stack" : "project";
    const command = side.command({ swarm: `stack deploy ${name}`, ...(name === "project" && { compose: "up -d" }) });
    for (const count of [2, 30]) {
      await projectOf(side, name)
        .write({ "compose.yaml": plainFile(count) })
        .exec(command);
      for (let round = 1; round <= Number(flags.rounds); round++) {
        const trips = await countRoundTrips(side.socket, (socket) =>
          projectOf({ ...side, socket }, name).exec(command),
        );
        for (const row of kind ? [kind] : ["stack deploy", "compose up"])
          note(measured, `round trips of an unchanged ${row}, ${count} services`, side.name, trips);
      }
    }
  }
}

function report(): void {
  const names = [baseline, ...versions.map(({ name }) => name)];
  const rows = [...measured].map(([measure, values]) => {
    const medians = names.map((name) => median(values.get(name) ?? []));
    const [theirs = Number.NaN, ours = Number.NaN] = medians;
    const step = [...steps, ...unmonitored].find(({ name }) => name === measure);
    const aim = step?.aim(theirs) ?? roundTripsMax;
    const figures = [...medians, aim].map((value) => `${value.toFixed(0)}${step ? " ms" : ""}`);
    return [measure, ...figures, `${(ours / theirs).toFixed(2)}×`, ours <= aim ? "met" : "MISSED"];
  });
  console.log(`\n${align([["median of rounds", ...names, "aim", "ratio to the baseline", ""], ...rows])}`);
  console.log("\nThe baseline is Docker Compose, and an empty Node for service ls and stack ps.");
  process.exitCode = rows.some((row) => row.includes("MISSED")) ? 1 : 0;
}
