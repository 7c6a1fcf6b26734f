// The flags of `skep compose`. Where Docker Compose has a flag, it has the same name here.
import type { Invocation } from "../../command.js";
import { fileFlags } from "../../deploy/read/files.js";
import { int, list, oneOf, text, toggle, uint } from "../../flags/basic.js";
import { filter } from "../../flags/filter.js";
import { type FlagTable, flag } from "../../flags/flag.js";
import { listFormat } from "../../flags/shared.js";
import { commandFlags } from "../service/exec.js";
import { logFlags } from "../service/logs.js";
import { buildFlags, changeFlags, expiresFlag, releaseFlags } from "../stack/deploy-flags.js";

export type ComposeCall<F extends FlagTable = Record<never, never>> = Invocation<F & typeof projectFlags>;

const noEffect = "Accepted for compatibility; has no effect";

const dryRun = toggle("Show what up, create, run, rm or down would do, without doing it");

export const projectFlags = {
  ansi: text(noEffect),
  compatibility: toggle("Ignored with a warning: container names always use hyphens"),
  "dry-run": dryRun,
  "env-file": fileFlags["env-file"],
  file: list('Path to a Compose file, or "-" to read from stdin', { short: "f", offers: "files" }),
  "no-ansi": toggle(noEffect),
  parallel: int(noEffect),
  profile: fileFlags.profile,
  progress: oneOf(["auto", "plain", "quiet"], 'Set to "quiet" to hide the progress output'),
  "project-directory": text("Base directory for relative paths", { offers: "files", shown: "that of the first file" }),
  "project-name": text("Project name, which is also the name of its stack", {
    short: "p",
    offers: { names: ["stack"] },
  }),
  version: toggle("Same as the version command", { short: "v" }),
};

const index = uint("Replica to use, if the service has several");
const quiet = toggle("Hide the progress output", { short: "q" });
const timeout = int("Ignored with a warning: set stop_grace_period in the Compose file", { short: "t" });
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
  pull: choice(["always", "missing", "if_not_present", "never", "policy"], "When to look for a newer image"),
  "quiet-build": toggle("Hide the build output"),
  "quiet-pull": toggle(noEffect),
  "remove-orphans": removeOrphans,
  "send-untracked": changeFlags["send-untracked"],
  "skip-unsent": toggle("Create services even if some of their mounted files are not sent"),
  "with-registry-auth": changeFlags["with-registry-auth"],
};

export const createFlags = {
  ...deployFlags,
  force: changeFlags.force,
  "force-recreate": toggle("Replace the tasks, even if nothing has changed"),
  "no-recreate": toggle("Do not update services that already exist"),
  yes: toggle("Answer yes to every question, including whether to send untracked files", { short: "y" }),
};

export const upFlags = {
  ...createFlags,
  ...releaseFlags,
  ...prefixFlags,
  ...waitFlags,
  "always-recreate-deps": toggle("Replace the tasks of dependencies, even if nothing has changed"),
  detach: toggle("Exit once the containers have started, instead of following their logs", { short: "d" }),
  expires: expiresFlag,
  "no-start": toggle("Do not start the services, as with 'create'"),
  scale: list("Override the number of replicas (format: SERVICE=NUMBER)", {}, checkScale),
  timeout,
  timestamps: toggle("Show timestamps"),
};

const { "env-file": envFromFile, ...processFlags } = commandFlags;
const sessionFlags = { ...processFlags, "env-from-file": envFromFile, "no-TTY": toggle("Same as --no-tty") };

export const execFlags = { ...sessionFlags, index };

export const runFlags = {
  ...deployFlags,
  ...sessionFlags,
  entrypoint: text("Override the entrypoint of the service"),
  quiet,
  rm: toggle("Accepted for compatibility; the container is always removed"),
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
  "dry-run": dryRun,
  force: toggle("Do not ask for confirmation", { short: "f" }),
  stop: toggle("Also stop and remove running services", { short: "s" }),
  volumes: toggle("Ignored with a warning: delete anonymous volumes with 'skep volume rm'", { short: "v" }),
};

export const startFlags = waitFlags;
export const stopFlags = { timeout };
export const restartFlags = { "no-deps": toggle("Do not restart dependent services"), timeout };

export const pullFlags = {
  "ignore-buildable": toggle("Skip images that can be built"),
  "ignore-pull-failures": toggle("Exit with status 0 even if some images cannot be pulled"),
  "include-deps": toggle("Also pull the images of dependencies"),
  policy: choice(["always", "missing"], "Pull every image, or only those that the project does not have yet"),
  quiet,
  "with-registry-auth": changeFlags["with-registry-auth"],
};

export const imageBuildFlags = {
  "build-arg": list("Set a build argument (format: NAME[=VALUE])"),
  "build-host": buildFlags["build-host"],
  "force-rm": toggle(noEffect),
  "no-cache": toggle("Do not use the build cache"),
  pull: toggle("Look for newer base images"),
  quiet,
  "with-dependencies": toggle("Also build the images of dependencies"),
};

export const psFlags = {
  all: toggle("Also show containers that have exited", { short: "a" }),
  filter: filter(),
  format: listFormat,
  "no-trunc": toggle("Do not truncate output"),
  quiet: toggle("Only display container IDs", { short: "q" }),
  services: toggle("Only display service names"),
  status: list('Only show containers in this state ("created", "running", "restarting", "exited")'),
};

export const lsFlags = {
  all: toggle("Also show stopped projects", { short: "a" }),
  format: listFormat,
  quiet: toggle("Only display project names", { short: "q" }),
};

const { follow, grep, since, tail, timestamps, until } = logFlags;
export const logsFlags = { ...prefixFlags, follow, grep, since, tail, timestamps, until };

export const cpFlags = {
  archive: toggle("Give files copied into a container to the container's user", { short: "a" }),
  "follow-link": toggle("Follow the source path if it is a symbolic link", { short: "L" }),
  index,
};

export const configFlags = {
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

function checkScale(value: string): string {
  if (!/^[^=]+=\d{1,9}$/.test(value)) throw new Error("must be SERVICE=NUMBER");
  return value;
}
