// The flags of `skep compose`. Where Docker Compose has a flag, it has the same name here.
import type { Invocation } from "../../command.ts";
import { buildFlags, changeFlags, expiresFlag, releaseFlags } from "../../deploy/flags.ts";
import { fileFlags } from "../../deploy/read/files.ts";
import { int, list, oneOf, parseBool, text, toggle, uint } from "../../flags/basic.ts";
import { filter } from "../../flags/filter.ts";
import { type FlagTable, flag } from "../../flags/flag.ts";
import { positiveDuration } from "../../flags/quantities.ts";
import { listFormat } from "../../flags/shared.ts";
import { commandFlags, logFlags } from "../service/shared-flags.ts";

export type ComposeCall<F extends FlagTable = Record<never, never>> = Invocation<F & typeof projectFlags>;

const noEffect = "Accepted for compatibility; has no effect";

const dryRun = toggle("Show what up, create, run, rm or down would do, without doing it");

export const projectFlags = {
  "all-resources": toggle("Also create the networks and volumes that no service uses"),
  ansi: text(noEffect),
  compatibility: toggle("Ignored with a warning: container names always use hyphens"),
  "dry-run": dryRun,
  "env-file": fileFlags["env-file"],
  file: list('Path to a Compose file, or "-" to read from stdin', { short: "f", offers: "files" }),
  "insecure-registry": list(noEffect),
  "no-ansi": toggle(noEffect),
  parallel: int(noEffect),
  profile: fileFlags.profile,
  progress: oneOf(["auto", "plain", "quiet"], 'Set to "quiet" to hide the progress output'),
  "project-directory": text("Base directory for relative paths", { offers: "files", shown: "that of the first file" }),
  "project-name": text("Project name, which is also the name of its stack", {
    short: "p",
    offers: { names: ["stack"] },
  }),
  verbose: toggle(noEffect),
  version: toggle("Same as the version command", { short: "v" }),
};

/** In front of the command, the flag of this name is a number. */
const parallelToggle = flag({ label: "", bare: "true", parse: (value) => Number(parseBool(value)) }, noEffect);
const index = uint("Replica to use, if the service has several");
const quiet = toggle("Hide the progress output", { short: "q" });
const timeout = int("Seconds until a stopping container is killed, instead of its stop_grace_period", { short: "t" });
const removeOrphans = toggle("Remove services that are not in the Compose file");
const prefixFlags = {
  "no-color": toggle(noEffect),
  "no-log-prefix": toggle("Do not prefix log lines with their source"),
};
const waitFlags = {
  wait: toggle("Wait until the services are running and healthy, without following their logs"),
  "wait-timeout": uint("Fail after waiting this many seconds"),
};

export const deployFlags = {
  ...buildFlags,
  "dry-run": dryRun,
  build: toggle("Build images, even if they have been built before"),
  "ignore-unsupported": toggle("Create services even if Skep cannot apply some of their keys"),
  "no-deps": toggle("Do not start dependencies"),
  "no-restore-point": changeFlags["no-restore-point"],
  pull: choice(["always", "missing", "if_not_present", "never", "policy"], "When to look for a newer image"),
  "quiet-build": toggle("Hide the build output"),
  "quiet-pull": toggle(noEffect),
  "remove-orphans": removeOrphans,
  "replace-changed": changeFlags["replace-changed"],
  "send-untracked": changeFlags["send-untracked"],
  "skip-unsent": changeFlags["skip-unsent"],
  "with-registry-auth": changeFlags["with-registry-auth"],
};

export const createFlags = {
  ...deployFlags,
  force: changeFlags.force,
  "force-recreate": toggle("Replace the tasks, even if nothing has changed"),
  "no-recreate": toggle("Do not update services that already exist"),
  scale: list("Override the number of replicas (format: SERVICE=NUMBER)", {}, checkScale),
  yes: toggle("Answer yes to every question, including whether to send untracked files", { short: "y" }),
};

export const upFlags = {
  ...createFlags,
  ...releaseFlags,
  ...prefixFlags,
  ...waitFlags,
  "abort-on-container-exit": toggle("Stop the services when a container exits, and exit with its code"),
  "abort-on-container-failure": toggle("Stop the services when a container fails, and exit with its code"),
  attach: list("Follow only the logs of this service"),
  "attach-dependencies": toggle("Also follow the logs of dependencies"),
  "exit-code-from": text("Exit with the code of this service; implies --abort-on-container-exit"),
  menu: toggle(noEffect),
  "no-attach": list("Do not follow the logs of this service"),
  "always-recreate-deps": toggle("Replace the tasks of dependencies, even if nothing has changed"),
  detach: toggle("Exit once the containers have started, instead of following their logs", { short: "d" }),
  expires: expiresFlag,
  "no-start": toggle("Do not start the services, as with 'create'"),
  "renew-anon-volumes": toggle("Recreate the containers with new anonymous volumes, and set the old ones aside", {
    short: "V",
  }),
  timeout,
  timestamps: toggle("Show timestamps"),
  "wait-monitor": positiveDuration("Duration to monitor the new tasks for failure once they are healthy (ms|s|m|h)", {
    shown: "5s",
  }),
};

const { "env-file": envFromFile, ...processFlags } = commandFlags;
const sessionFlags = {
  ...processFlags,
  detach: toggle("Run the command in the background", { short: "d" }),
  "env-from-file": envFromFile,
  "no-TTY": toggle("Same as --no-tty"),
};

export const execFlags = { ...sessionFlags, index };

export const runFlags = {
  ...deployFlags,
  ...sessionFlags,
  entrypoint: text("Override the entrypoint of the service"),
  quiet,
  "cap-add": list("Add a Linux capability"),
  "cap-drop": list("Drop a Linux capability"),
  label: list("Add a label to the container (format: KEY=VALUE)", { short: "l" }, checkLabel),
  name: text("Name of the container"),
  publish: list("Publish a port on the container's node", { short: "p" }),
  rm: toggle("Remove the container when it exits (default true without --detach and --name)"),
  "service-ports": toggle("Publish the service's ports on the container's node", { short: "P" }),
  "use-aliases": toggle("Give the container the service's names in its networks"),
  volumes: list("Same as --volume"),
  volume: list("Add a mount, as under the service's volumes key", { short: "v" }),
};

export const downFlags = {
  "dry-run": dryRun,
  auto: releaseFlags.auto,
  "remove-orphans": removeOrphans,
  rmi: choice(["all", "local"], "Make the next 'up' pull or build the images again; local means built images"),
  timeout,
  volumes: toggle("Also delete the project's anonymous volumes and those that the file declares, on all nodes", {
    short: "v",
  }),
};

export const rmFlags = {
  all: toggle(noEffect, { short: "a" }),
  "dry-run": dryRun,
  force: toggle("Do not ask for confirmation", { short: "f" }),
  stop: toggle("Also stop and remove running services", { short: "s" }),
  volumes: toggle("Ignored with a warning: delete anonymous volumes with 'skep volume rm'", { short: "v" }),
};

export const startFlags = waitFlags;
export const killFlags = { signal: text("Signal to send to the containers", { short: "s" }) };
export const stopFlags = { timeout };
export const restartFlags = { "no-deps": toggle("Do not restart dependent services"), timeout };

export const pullFlags = {
  "ignore-buildable": toggle("Skip images that can be built"),
  "ignore-pull-failures": toggle("Exit with status 0 even if some images cannot be pulled"),
  "include-deps": toggle("Also pull the images of dependencies"),
  "no-parallel": toggle(noEffect),
  parallel: parallelToggle,
  policy: choice(["always", "missing"], "Pull every image, or only those that the project does not have yet"),
  quiet,
  "with-registry-auth": changeFlags["with-registry-auth"],
};

export const imageBuildFlags = {
  "build-arg": list("Set a build argument (format: NAME[=VALUE])"),
  "build-host": buildFlags["build-host"],
  builder: text("Name of the buildx builder to use"),
  compress: toggle(noEffect),
  "force-rm": toggle(noEffect),
  memory: text(noEffect, { short: "m" }),
  "no-rm": toggle(noEffect),
  parallel: parallelToggle,
  progress: projectFlags.progress,
  provenance: choice(["false"], "The swarm stores no attestations"),
  push: toggle("Also push the images that the file names to their registries"),
  sbom: choice(["false"], "The swarm stores no attestations"),
  ssh: list('SSH agent or key for the build (format: "default" or ID=PATH)'),
  "no-cache": toggle("Do not use the build cache"),
  pull: toggle("Look for newer base images"),
  quiet,
  "with-dependencies": toggle("Also build the images of dependencies"),
};

export const pushFlags = {
  "build-host": buildFlags["build-host"],
  "ignore-push-failures": toggle("Exit with status 0 even if some images cannot be pushed"),
  "include-deps": toggle("Also push the images of dependencies"),
  quiet,
};

export const scaleFlags = { "dry-run": dryRun, "no-deps": deployFlags["no-deps"] };
export const waitForExitFlags = { "down-project": toggle("Run 'down' once the containers have exited") };
export const portFlags = { index, protocol: text("Protocol of the port", { shown: '"tcp"' }) };
export const volumesFlags = { format: listFormat, quiet: toggle("Only display volume names", { short: "q" }) };

const output = text("Write to a file instead of stdout", { short: "o", offers: "files" });
export const exportFlags = { index, output };

export const imagesFlags = {
  format: choice(["table", "json"], "Format of the output"),
  quiet: toggle("Only display image IDs", { short: "q" }),
};

export const statsFlags = {
  all: toggle("Also show containers that have exited", { short: "a" }),
  format: listFormat,
  "no-stream": toggle("Print the usage once, and exit"),
  "no-trunc": toggle(noEffect),
};

export const eventsFlags = {
  json: toggle("Print each event as a line of JSON"),
  since: text("Also show the events since this time, as far as the task history has them"),
  until: text("Exit at this time"),
};

export const psFlags = {
  orphans: toggle("Also show services that are not in the Compose file (default true)"),
  all: toggle("Also show containers that have exited", { short: "a" }),
  filter: filter(),
  format: listFormat,
  "no-trunc": toggle("Do not truncate output"),
  quiet: toggle("Only display container IDs", { short: "q" }),
  services: toggle("Only display service names"),
  status: list('Only show containers in this state ("created", "running", "paused", "restarting", "exited")'),
};

export const lsFlags = {
  filter: filter(),
  all: toggle("Also show stopped projects", { short: "a" }),
  format: listFormat,
  quiet: toggle("Only display project names", { short: "q" }),
};

const { follow, grep, since, tail, timestamps, until } = logFlags;
export const logsFlags = { ...prefixFlags, follow, grep, index, since, tail, timestamps, until };

export const cpFlags = {
  all: toggle("Also copy to the containers of 'run'"),
  archive: toggle("Give files copied into a container to the container's user", { short: "a" }),
  "follow-link": toggle("Follow the source path if it is a symbolic link", { short: "L" }),
  index,
};

export const configFlags = {
  environment: toggle("Only print the variables that interpolation can use"),
  hash: text('Only print a hash of the configuration of these services, or of all with "*"'),
  "lock-image-digests": toggle("Print an override file that pins each image to its digest"),
  models: toggle("Only print the model names"),
  "no-consistency": toggle("Do not check that the project can be deployed"),
  "no-env-resolution": toggle("Do not read the env files of services"),
  "no-normalize": toggle("Do not add implied networks, names and dependencies"),
  "no-path-resolution": toggle("Do not make paths absolute"),
  output,
  "resolve-image-digests": toggle("Pin each image to its digest"),
  variables: toggle("Only print the variables that the files use, with their defaults"),
  format: choice(["yaml", "json"], "Format of the output"),
  images: toggle("Only print the image names"),
  networks: toggle("Only print the network names"),
  "no-interpolate": toggle("Do not interpolate variables"),
  profiles: toggle("Only print the profile names"),
  quiet: toggle("Only validate the files", { short: "q" }),
  services: toggle("Only print the service names"),
  volumes: toggle("Only print the volume names"),
};

export const versionFlags = {
  format: { ...choice(["pretty", "json"], "Format of the output"), short: "f" },
  short: toggle("Only print the version of Docker Compose that these commands follow"),
};

function choice<const Word extends string>(words: readonly Word[], usage: string) {
  const listed = words.map((word) => `"${word}"`).join(", ");
  const parse = (value: string): Word => {
    const found = words.find((word) => word === value);
    if (found === undefined) throw new Error(`must be one of ${listed}`);
    return found;
  };
  return flag({ label: "string", parse }, `${usage} (${listed})`, { offers: { words } });
}

function checkLabel(value: string): string {
  if (!/^[^=]+=/.test(value)) throw new Error("label must be set as KEY=VALUE");
  return value;
}

export const isScale = (value: string): boolean => /^[^=]+=\d{1,9}$/.test(value);

function checkScale(value: string): string {
  if (!isScale(value)) throw new Error("must be SERVICE=NUMBER");
  return value;
}
