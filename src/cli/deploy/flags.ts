// The flags that `stack deploy` shares with other commands. They are kept apart from the code of a deploy, which most
// commands of `skep compose` do not load.
import { list, oneOf, text, toggle } from "../flags/basic.ts";
import { validity } from "../flags/quantities.ts";
import { autoFlag } from "../releases/auto.ts";
import { messageFlag } from "../releases/source.ts";

export const resolveImageModes = ["always", "changed", "never"];

export const changeFlags = {
  force: toggle("Stop running tasks even if no node can take their replacements"),
  "no-restore-point": toggle("Do not back up the data before a migration or a new image"),
  prune: toggle("Prune services that are no longer referenced"),
  "resolve-image": oneOf(
    resolveImageModes,
    'Query the registry to resolve image digest and supported platforms ("always", "changed", "never")',
    { shown: '"always"' },
  ),
  "replace-changed": list("Take the project's version of the files under this path that were also changed on the node"),
  "send-untracked": list(
    "Also send the untracked files under this project path, except into a writable mount inside it that has data but no project files",
  ),
  "skip-unsent": toggle("Deploy even if the tasks lack some of their project files, or keep another version"),
  "with-registry-auth": toggle("Send registry authentication details to Swarm agents"),
};

export const buildHostFlag = text("Docker Engine to build or read images on, in the format of DOCKER_HOST", {
  shown: "the local engine",
});

export const buildFlags = {
  build: toggle('Also build services that specify both "build" and "image"'),
  "build-host": buildHostFlag,
  "no-build": toggle("Do not build images; services keep their current images"),
};

export const releaseFlags = {
  auto: autoFlag,
  message: messageFlag,
  "rollback-on-failure": toggle("Undo the changes of this deploy if it fails"),
};

export const expiresFlag = validity(
  "Deploy as a preview: a temporary stack that is deleted, with its volumes, " +
    "this long after its last deploy (e.g. 7d)",
);
