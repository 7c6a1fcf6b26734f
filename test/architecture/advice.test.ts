// Lists every command that a message suggests. A new one fails here until somebody has decided whether it can do harm.
// Before you add it, follow it in the state in which it appears, as test/cli/advice.test.ts does.
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { nouns, topVerbs } from "../../src/cli/commands/index.ts";
import { blankComments, readSourcePaths } from "./source.ts";

const words = (text: string): readonly string[] => text.split(", ");

/** They delete nothing and split nothing. A single word also matches the last word of a command. */
const harmless = words(
  "ls, ps, inspect, history, logs, stats, explain, info, status, audit, doctor, top, ui, exec, daemon, bash, fish, zsh, " +
    "create, unpause, start, stop, restart, run, pull, push, login, retry, resume, promote, rebalance, scale, update, rotate, " +
    "backup kept, backup snapshots, backup files, compose up, move copy, move reopen, node add, node demote, notify test, " +
    "secret rollback, service rollback, site maintenance, stack cancel, stack deploy, stack export, swarm ca, swarm join, " +
    "swarm join-token, swarm unlock, swarm unlock-key, swarm upgrade, system backup, volume backup, volume convert, " +
    "volume move, access revoke, docker builder prune, " +
    "docker network disconnect, docker system df, docker image save, docker context import, docker buildx bake, docker stack config",
);

/** They can do harm, but look at the state first. */
const guarded: Readonly<Record<string, string>> = {
  "backup init": "asks before it takes another swarm's target",
  "backup off": "asks, and deletes no backup",
  "backup restore": "asks, and sets the present data aside",
  "image prune": "keeps the images of services and releases",
  "move back": "refuses once a migration is being finished",
  "move finish": "asks",
  "stack erase": "lists what it deletes and asks, unless the erasure has already begun",
  "stack rollback": "refuses to lose data, and without --to asks before it undoes what has not failed",
  "swarm init": "refuses a node that is in a swarm",
  "system restore": "refuses a manager, and a worker that finds a manager running",
  "volume forget": "asks",
  "volume prune": "lists the copies and asks",
  "volume restore": "asks, and sets the present data aside",
  "docker network rm": "refuses a network that is in use",
  "docker node rm": "refuses a node that is not down",
  "docker swarm init": "refuses a node that is in a swarm",
  "docker swarm leave": "refuses a manager",
};

interface Situation {
  /** The files that suggest the command. */
  readonly in: string;
  /** Why it does no harm there: the test that runs it in that state, as its file and a part of its title. */
  readonly shownBy: readonly string[];
}

const cli = (title: string): string => `cli/advice.test.ts: ${title}`;
const sim = (title: string): string => `sim/advice.test.ts: ${title}`;

/** They act at once. */
const unguarded: Readonly<Record<string, readonly Situation[]>> = {
  "compose down": [
    {
      in:
        "cli/deploy/decide/links.ts, cli/deploy/decide/networks.ts, cli/deploy/prepare/interfaces.ts, " +
        "cli/commands/compose/index.ts, cli/deploy/decide/removal.ts",
      shownBy: [cli("in a second project leaves the checkout's own project alone")],
    },
  ],
  "node rm": [
    {
      in:
        "cli/commands/swarm/ca-progress.ts, cli/commands/system/restore-from-target.ts, cli/doctor/rules/swarm.ts, daemon/api/warnings.ts, " +
        "docker/volumes/removable.ts, manager/insight/previews.ts, manager/insight/problems/node-kinds.ts",
      shownBy: [sim("the removal of a home"), sim("a node that has come back"), sim("the removal of a lost manager")],
    },
  ],
  "service rm": [
    {
      in: "manager/control/volumes/second-writers.ts, manager/control/volumes/stopped-writers.ts, manager/insight/volumes/problems.ts",
      shownBy: [cli("the removal of a second writer")],
    },
    { in: "model/volumes/left-behind.ts", shownBy: [cli("leaves the files of its directory")] },
    { in: "manager/control/volumes/unnamed.ts", shownBy: [cli("leaves the files of its anonymous volume")] },
    {
      in: "migration/cli/finish/finish.ts",
      shownBy: ["cli/migration/paused-nodes.test.ts: the removal of a staged service"],
    },
  ],
  "service update --force": [
    {
      in: "cli/explain/explain-text.ts, manager/backups/recovery/later-jobs.ts, manager/insight/problems/service-kinds.ts",
      shownBy: [cli("is to be run again")],
    },
    { in: "manager/insight/jobs.ts", shownBy: ["scenarios/jobs/attempts.test.ts: if the user follows the advice"] },
    {
      in:
        "manager/backups/recovery/checkouts.ts, manager/insight/access.ts, manager/insight/backups/unsaved-data.ts, " +
        "manager/insight/former-deployers.ts, manager/insight/problems/other-kinds.ts, manager/insight/volumes/problems.ts, " +
        "manager/volumes/mover/target.ts, worker/task-steps/volumes-from.ts",
      shownBy: [sim("a forced update replaces a task on the same data")],
    },
  ],
  "stack rm": [
    { in: "cli/deploy/decide/networks.ts", shownBy: [cli("a stack's changed network")] },
    { in: "manager/control/previews/open.ts", shownBy: [cli("the removal of a preview")] },
  ],
  "swarm init --force-new-cluster": [
    { in: "api/no-leader.ts", shownBy: ["daemon/managers.test.ts: a forced new cluster keeps all data"] },
  ],
  "swarm leave": [
    { in: "model/nodes/duplicate.ts", shownBy: [sim("a duplicate keeps its volumes")] },
    {
      in: "cli/commands/system/restore-from-target.ts, daemon/start.ts, manager/insight/backups/problems.ts, migration/cli/cluster.ts",
      shownBy: [sim("keeps its data when it leaves")],
    },
  ],
  "system end-drill": [
    {
      in: "cli/commands/system/drill.ts, manager/control/cluster/drill.ts, manager/insight/drill.ts",
      shownBy: ["daemon/restore-from-target.test.ts: the end of a drill"],
    },
  ],
  "volume dismiss": [
    {
      in:
        "docker/volumes/problems.ts, docker/volumes/removable.ts, manager/backups/recovery/steps.ts, manager/control/volumes/validation.ts, " +
        "manager/insight/volumes/help.ts, manager/insight/volumes/problems.ts, manager/volumes/transfer/whole-volume.ts",
      shownBy: [sim("a dismissal deletes no copy")],
    },
    { in: "manager/insight/backups/problems.ts", shownBy: ["api/access/limited/project-rights.test.ts: the label of"] },
  ],
  "volume rm": [
    {
      in: "api/volumes/stack-leftovers.ts, cli/commands/compose/flags.ts, cli/deploy/decide/removal.ts, cli/commands/volumes/words.ts",
      shownBy: [cli("deletes only the copy that this restore has set aside")],
    },
    {
      in: "docker/volumes/removable.ts, manager/insight/volumes/help.ts",
      shownBy: [sim("the removal of a stale copy")],
    },
    { in: "cli/explain/node-plan.ts", shownBy: [sim("a removed node's volume")] },
  ],
  "docker service rm": [
    { in: "migration/cli/switch/pause.ts", shownBy: ["cli/migration/paused-nodes.test.ts: and no command lets it"] },
  ],
};

const commands = new Set([
  ...topVerbs.map(({ name }) => name),
  ...nouns.flatMap(({ name, verbs }) => verbs.map((verb) => `${name} ${verb.name}`)),
]);
const dockerNouns = "builder|buildx|context|image|network|node|service|stack|swarm|system|volume";
const dockerVerbs = "info|kill|login|rm|rmi|start|stop|unpause";
/** These flags make another command of it. */
const forcing: Readonly<Record<string, string>> = {
  "service update": "--force",
  "swarm init": "--force-new-cluster",
  "docker swarm leave": "--force",
  "docker image prune": "-a",
};

/** The commands in a file's strings, without the examples of the help. */
function suggestedIn(text: string): readonly string[] {
  const code = blankComments(text)
    .replace(/\bcommand:\s*"skep [^"]*"/g, "")
    .replace(/skep compose(?: (?:-p|--profile) \S+)+/g, "skep compose");
  const own = [...code.matchAll(/\bskep ([a-z-]+)(?: ([a-z-]+))?(?: (-[a-z-]+))?/g)].flatMap(
    ([, noun = "", verb, flag]) => {
      const command = [`${noun} ${verb}`, noun].find((each) => commands.has(each));
      return command ? { command, flag } : [];
    },
  );
  const pattern = new RegExp(`\\b(docker (?:(?:${dockerNouns}) [a-z-]+|${dockerVerbs}))\\b(?: (-[a-z-]+))?`, "g");
  const ofDocker = [...code.matchAll(pattern)].map(([, command = "", flag]) => ({ command, flag }));
  return [...own, ...ofDocker].map(({ command, flag }) =>
    flag && flag === forcing[command] ? `${command} ${flag}` : command,
  );
}

function isSafeAnywhere(command: string): boolean {
  return command in guarded || harmless.some((each) => ` ${command}`.endsWith(` ${each}`));
}

test("the scan finds commands with their flags, and skips comments and examples", () => {
  const text = [
    "// skep stack rm",
    'const example = { command: "skep volume rm data" };',
    "const a = `run 'skep compose -p ${name} down', or 'skep service update --force ${name}'`;",
    'const b = "run: docker swarm leave --force, or skep service update --replicas 1";',
  ].join("\n");
  expect(suggestedIn(text).filter((each) => !isSafeAnywhere(each))).toEqual([
    "compose down",
    "service update --force",
    "docker swarm leave --force",
  ]);
});

test("every suggested command is harmless, guards itself, or is listed with its file", () => {
  const found = readSourcePaths("src").flatMap((path) =>
    path.startsWith("gen/")
      ? []
      : [...new Set(suggestedIn(readFileSync(`src/${path}`, "utf8")))].map((command) => ({ command, path })),
  );
  expect(found.length).toBeGreaterThan(300);
  const listed = Object.entries(unguarded).flatMap(([command, situations]) =>
    situations.flatMap((each) => words(each.in).map((path) => `${command} in ${path}`)),
  );
  const unsafe = found
    .filter(({ command }) => !isSafeAnywhere(command))
    .map(({ command, path }) => `${command} in ${path}`);
  expect(unsafe.filter((each) => !listed.includes(each))).toEqual([]);
  expect(listed.filter((each) => !unsafe.includes(each))).toEqual([]);
});

test("a test follows each command that acts at once", () => {
  const tests = Object.values(unguarded).flatMap((situations) => situations.flatMap(({ shownBy }) => shownBy));
  const exists = ([file, title = ""]: readonly string[]) => readFileSync(`test/${file}`, "utf8").includes(title);
  expect(tests.filter((each) => !exists(each.split(": ")))).toEqual([]);
});
