// Refuses a deploy that would remove a secret or config from a service only because its variable is unset, as in a
// misconfigured CI job. Pure.

import type { Stack } from "../../../compose/index.ts";
import { objectName } from "../read/members.ts";
import type { Snapshot } from "./facts.ts";

export function omittedFileRefusals({ services }: Stack, { members, record }: Snapshot): readonly string[] {
  return services.flatMap(({ name, origin, omittedFiles = [] }) =>
    omittedFiles.flatMap(({ target, variable }) => {
      const present = members.find((each) => objectName(each) === name)?.Spec.TaskTemplate.ContainerSpec;
      const mounted = [...(present?.Secrets ?? []), ...(present?.Configs ?? [])];
      const hadFile = record?.RemovedFiles?.some(({ Service, Target }) => Service === name && Target === target);
      return hadFile || mounted.some(({ File }) => File?.Name === target)
        ? `${origin}: the variable ${variable} is empty, so ${name} would lose its file ${target}. Set the variable, or remove that file from the service.`
        : [];
    }),
  );
}
