// `skep compose …`: Docker Compose's commands, on top of those for stacks and services.
import { anyArguments, type Noun, noArguments, someArguments, verb } from "../../command.js";
import * as flags from "./flags.js";

const load = () => import("./verbs.js");
const forServices = { use: "[OPTIONS] [SERVICE...]", args: anyArguments };

const verbs = [
  verb({
    ...forServices,
    name: "up",
    about: "Create or update the services, and start them",
    details: "Without --detach or --wait, it then follows the logs. Ctrl-C detaches, and leaves the services running.",
    examples: [
      { about: "Start the project in the current directory", command: "skep compose up -d" },
      { about: "Rebuild one service, and wait until it is healthy", command: "skep compose up --build --wait web" },
    ],
    flags: flags.upFlags,
    run: async (call) => (await load()).up(call),
  }),
  verb({
    ...forServices,
    name: "down",
    about: "Stop and remove the services and networks",
    flags: flags.downFlags,
    run: async (call) => (await load()).down(call),
  }),
  verb({
    ...forServices,
    name: "ps",
    about: "List the project's containers on all nodes",
    flags: flags.psFlags,
    run: async (call) => (await load()).ps(call),
  }),
  verb({
    name: "ls",
    use: "[OPTIONS]",
    about: "List projects",
    args: noArguments,
    flags: flags.lsFlags,
    run: async (call) => (await load()).ls(call),
  }),
  verb({
    ...forServices,
    name: "logs",
    about: "Fetch the logs of the services",
    flags: flags.logsFlags,
    run: async (call) => (await load()).logs(call),
  }),
  verb({
    name: "exec",
    use: "[OPTIONS] SERVICE COMMAND [ARG...]",
    about: "Execute a command in a running container, on any node",
    examples: [{ about: "Dump a database to stdout", command: "skep compose exec -T db pg_dumpall -U postgres" }],
    args: { min: 2 },
    stopAtArgument: true,
    flags: flags.execFlags,
    run: async (call) => (await load()).exec(call),
  }),
  verb({
    name: "run",
    use: "[OPTIONS] SERVICE [COMMAND] [ARG...]",
    about: "Start a service's dependencies, and run a one-off command",
    examples: [{ about: "Migrate the database before 'up'", command: "skep compose run --rm web ./manage.py migrate" }],
    args: someArguments,
    stopAtArgument: true,
    flags: flags.runFlags,
    run: async (call) => (await load()).run(call),
  }),
  verb({
    ...forServices,
    name: "pull",
    about: "Select the newest build of each image for the next 'up' or 'run'",
    details: "It changes no service. A node downloads an image when it first needs it.",
    flags: flags.pullFlags,
    run: async (call) => (await load()).pull(call),
  }),
  verb({
    ...forServices,
    name: "build",
    about: "Build images and store them in the swarm, for the next 'up' or 'run'",
    flags: flags.imageBuildFlags,
    run: async (call) => (await load()).build(call),
  }),
  verb({
    ...forServices,
    name: "start",
    about: "Start stopped and finished services",
    flags: flags.startFlags,
    run: async (call) => (await load()).start(call),
  }),
  verb({
    ...forServices,
    name: "stop",
    about: "Stop services without removing them",
    flags: flags.stopFlags,
    run: async (call) => (await load()).stop(call),
  }),
  verb({
    ...forServices,
    name: "restart",
    about: "Restart services, without applying changes to the Compose file",
    flags: flags.restartFlags,
    run: async (call) => (await load()).restart(call),
  }),
  verb({
    name: "config",
    use: "[OPTIONS]",
    about: "Print the final Compose file, after merges and interpolation",
    args: noArguments,
    anyEngine: true,
    flags: flags.configFlags,
    run: async (call) => (await load()).config(call),
  }),
  verb({
    name: "version",
    use: "[OPTIONS]",
    about: "Show the version of Docker Compose that these commands follow",
    args: noArguments,
    anyEngine: true,
    flags: flags.versionFlags,
    run: async (call) => (await load()).version(call),
  }),
];

const upLater = "Start only the services that you need, with 'skep compose up -d SERVICE'";

const alternatives = [
  [["attach"], "Use 'skep compose logs -f' or 'skep compose exec'"],
  [["create", "up --no-start"], upLater],
  [["kill", "pause"], "Use 'skep compose stop'"],
  [["unpause"], "Use 'skep compose start'"],
  [["rm"], "Use 'skep compose down SERVICE'"],
  [["scale"], "Use 'skep compose up -d --scale SERVICE=NUMBER'"],
  [["images", "port"], "Use 'skep compose ps'"],
  [["top"], "Use 'skep compose exec SERVICE ps'"],
  [["stats"], "Use 'skep service stats'"],
  [["events"], "Use 'docker events' on Skep's socket"],
  [["volumes"], "Use 'skep volume ls'"],
  [["commit", "export"], "Use the docker CLI on the container's node"],
  [["push", "publish", "build --push"], "The swarm stores what it builds. For a registry, use 'docker compose'"],
  [["watch", "up --watch", "up -w"], "Run 'skep compose up -d --build' after each change"],
  [["--dry-run", "up --dry-run"], "Use 'skep stack plan PROJECT'"],
  [
    ["wait", "up --abort-on-container-exit", "up --abort-on-container-failure", "up --exit-code-from"],
    "Use 'skep compose run SERVICE', which exits with the service's status",
  ],
  [["up --attach", "up --no-attach", "up --attach-dependencies"], "Use 'up -d', and then 'logs -f SERVICE'"],
  [["up --renew-anon-volumes", "up -V"], "Use 'skep compose down SERVICE', and then 'skep volume rm'"],
  [
    ["run --publish", "run -p", "run --service-ports", "run -P", "run --use-aliases"],
    `A one-off task receives no traffic. ${upLater}`,
  ],
  [["run --detach", "run -d"], "Give the command a service of its own, and use 'skep compose up -d SERVICE'"],
  [["run --name", "run --label", "run -l"], "Leave it out: the container is removed when its command exits"],
  [["run --cap-add", "run --cap-drop", "exec --privileged", "build --ssh"], "Set it in the Compose file"],
  [["exec --detach", "exec -d"], "Use sh -c 'COMMAND >/dev/null 2>&1 &'"],
  [["config --output", "config -o"], "Redirect the output instead"],
  [["logs --index"], "Use 'skep service logs TASK'"],
] as const;

export const compose: Noun = {
  name: "compose",
  about: "Run a project with Docker Compose's commands and defaults",
  details: "A project is a stack, so 'skep stack history' and 'skep stack rollback' also work on it.",
  flags: flags.projectFlags,
  verbs,
  flagErrorCode: 1,
  alternatives: new Map(alternatives.flatMap(([uses, text]) => uses.map((use) => [use, text] as const))),
};
