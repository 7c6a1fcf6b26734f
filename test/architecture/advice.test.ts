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
    "backup kept, backup snapshots, backup files, compose up, move copy, move reopen, node demote, notify test, " +
    "secret rollback, service rollback, site maintenance, stack cancel, stack deploy, swarm ca, swarm join, " +
    "swarm join-token, swarm unlock, swarm unlock-key, swarm upgrade, system backup, volume backup, volume convert, " +
    "volume move, access revoke, docker builder prune, " +
    "docker system df, docker image save, docker context import, docker buildx bake, docker stack config",
);

/** They can do harm, but look at the state first. */
const guarded: Readonly<Record<string, string>> = {
  "backup init": "asks before it takes another swarm's target",
  "backup off": "asks, and deletes no backup",
  "backup restore": "asks, and sets the present data aside",
  "image prune": "keeps the images of services and releases",
  "move back": "refuses once a migration is being finished",
  "move finish": "asks",
  "stack rollback": "refuses to lose data, and without --to asks before it undoes what has not failed",
  "swarm init": "refuses a node that is in a swarm",
  "system restore": "refuses a manager, and a worker that finds a manager running",
  "volume forget": "asks",
  "volume prune": "lists the copies and asks",
  "volume restore": "asks, and sets the present data aside",
  "docker network rm": "refuses a network that is in use",
  "docker swarm init": "refuses a node that is in a swarm",
  "docker swarm leave": "refuses a manager",
};

/** They act at once. Each file that suggests one is listed below the reason why that is safe there. */
const unguarded: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  "compose down": {
    "it names the project, and named volumes stay":
      "cli/deploy/decide/links.ts, cli/deploy/decide/networks.ts, cli/deploy/prepare/interfaces.ts",
    "the user has asked for this removal": "cli/commands/compose/index.ts, cli/deploy/decide/removal.ts",
  },
  "node rm": {
    "it is for a node that is permanently gone":
      "cli/commands/swarm/ca-progress.ts, cli/commands/system/restore-from-target.ts, cli/doctor/rules/swarm.ts, daemon/api/warnings.ts, " +
      "docker/volumes/removable.ts, manager/insight/previews.ts, manager/insight/problems/node-kinds.ts",
  },
  "service rm": {
    "it ends one of two writers, and the volume stays":
      "manager/control/volumes/second-writers.ts, manager/control/volumes/stopped-writers.ts, manager/insight/volumes/problems.ts",
    "it is for a user who wants to start without the data":
      "manager/control/volumes/unnamed.ts, model/volumes/left-behind.ts",
    "the services are staged, and have never run": "migration/cli/finish/finish.ts",
  },
  "service update --force": {
    "it runs a job only if its release is in effect":
      "cli/explain/explain-text.ts, manager/backups/recovery/later-jobs.ts, manager/insight/problems/service-kinds.ts",
    "it repeats a run only if its node is off": "manager/insight/jobs.ts",
    "it replaces tasks, by the service's update settings":
      "manager/backups/recovery/checkouts.ts, manager/insight/access.ts, manager/insight/backups/unsaved-data.ts, " +
      "manager/insight/former-deployers.ts, manager/insight/problems/other-kinds.ts, manager/insight/volumes/problems.ts, " +
      "manager/volumes/mover/target.ts, worker/task-steps/volumes-from.ts",
  },
  "stack rm": {
    "it names the stack, and named volumes stay": "cli/deploy/decide/networks.ts",
    "the user chooses a preview": "manager/control/previews/open.ts",
  },
  "swarm init --force-new-cluster": {
    "it is for managers that are permanently lost, and none refuses this one": "api/no-leader.ts",
  },
  "swarm leave": {
    "the node is a copy, or its swarm is lost or replaced, and its volumes stay":
      "cli/commands/system/restore-from-target.ts, daemon/start.ts, manager/insight/backups/problems.ts, model/nodes/duplicate.ts",
    "the user is moving this node to the swarm that replaces its own": "migration/cli/cluster.ts",
  },
  "system end-drill": {
    "it is for a drill that must replace its original":
      "cli/commands/system/drill.ts, manager/control/cluster/drill.ts, manager/insight/drill.ts",
  },
  "volume dismiss": {
    "it deletes nothing, and the message names the protection that ends":
      "docker/volumes/problems.ts, docker/volumes/removable.ts, manager/backups/recovery/steps.ts, manager/control/volumes/validation.ts, " +
      "manager/insight/volumes/help.ts, manager/insight/volumes/problems.ts, manager/volumes/transfer/whole-volume.ts",
  },
  "volume rm": {
    "the user has asked for a deletion":
      "api/volumes/stack-leftovers.ts, cli/commands/compose/flags.ts, cli/deploy/decide/removal.ts, docker/volumes/removable.ts",
    "it names one outdated copy": "cli/commands/volumes/words.ts, manager/insight/volumes/help.ts",
    "it deletes only the record of a removed node's volume": "cli/explain/node-plan.ts",
  },
  "docker network disconnect": {
    "the container can be connected again": "cli/deploy/decide/networks.ts, migration/cli/finish/plain-containers.ts",
  },
  "docker node rm": { "it refuses a node that is not down": "migration/cli/survey/findings.ts" },
  "docker service rm": { "the user chooses between two conflicting services": "migration/cli/switch/pause.ts" },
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

test("every suggested command is harmless, guards itself, or has a reason in its file", () => {
  const found = readSourcePaths("src").flatMap((path) =>
    path.startsWith("gen/")
      ? []
      : [...new Set(suggestedIn(readFileSync(`src/${path}`, "utf8")))].map((command) => ({ command, path })),
  );
  expect(found.length).toBeGreaterThan(300);
  const listed = Object.entries(unguarded).flatMap(([command, reasons]) =>
    Object.values(reasons).flatMap((paths) => words(paths).map((path) => `${command} in ${path}`)),
  );
  const unsafe = found
    .filter(({ command }) => !isSafeAnywhere(command))
    .map(({ command, path }) => `${command} in ${path}`);
  expect(unsafe.filter((each) => !listed.includes(each))).toEqual([]);
  expect(listed.filter((each) => !unsafe.includes(each))).toEqual([]);
});
