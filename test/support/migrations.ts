// Treats a test's rows as the data of an earlier release.

import { defaultIngress } from "../../src/manager/control/index.ts";
import { migrate, newestLevel, type View, type Writer } from "../../src/store/index.ts";

/** Runs the pass as a leader does that finds this level, and then returns the swarm to the newest. */
export async function migrateFrom(level: number, { store, writer }: { store: View; writer: Writer }): Promise<void> {
  const setLevel = (to: number) => writer.update((tx) => tx.cluster && tx.put("cluster", { ...tx.cluster, level: to }));
  await setLevel(level);
  await migrate(store, writer, { newIngress: () => defaultIngress("ingress") });
  await setLevel(newestLevel);
}
