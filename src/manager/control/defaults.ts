// Checks a change of the swarm's version of the defaults.

import type { ClusterSpec } from "../../gen/skep/v1/specs.js";
import { defaultsVersions, latestDefaults } from "../../model/index.js";
import { clusterLevel, requireLevel, requireWritable, type View } from "../../store/index.js";

/** Resolves `latest`. Throws if a manager lacks the version, because it would apply other values as the leader. */
export function withStorableDefaults(view: View, asked: ClusterSpec): ClusterSpec {
  if (!asked.defaults) return asked;
  const what = `--defaults ${asked.defaults}`;
  requireWritable(view, "cluster.spec.defaults", what);
  const spec = asked.defaults === "latest" ? { ...asked, defaults: latestDefaultsOf(view) } : asked;
  for (const { version, level } of defaultsVersions) if (version === spec.defaults) requireLevel(view, level, what);
  return spec;
}

/** Undefined: a manager is older than the first version. */
export function latestDefaultsOf({ cluster }: View): string | undefined {
  return latestDefaults(clusterLevel(cluster));
}
