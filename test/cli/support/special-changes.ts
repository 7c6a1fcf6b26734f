// Runs the commands of changes.ts that need more than a deployed project, in a cluster in memory with two hosts.
import { expect, vi } from "vitest";
import { singleChunk } from "../../../src/base/index.ts";
import { Store, type Writer } from "../../../src/store/index.ts";
import type { Step } from "../../../src/worker/volumes/transfer/files.ts";
import type { SimCluster } from "../../simulator/cluster/index.ts";
import { changeCommands, type Need } from "./changes.ts";

export interface SpecialForm {
  readonly form: string;
  readonly needs: Need;
}

export const specialForms: readonly SpecialForm[] = Object.values(changeCommands).flatMap(({ forms, needs }) =>
  needs === undefined || needs === "daemon" || needs === "docker" ? [] : forms.map((form) => ({ form, needs })),
);

/** The `deploy` key of the service. */
export function deployFor(needs: Need | undefined): object {
  if (needs === "job") return { mode: "replicated-job", labels: ["skep.cron=@yearly"] };
  return needs === "site" ? { labels: ["skep.http=http://shop.test:80"] } : {};
}

/** Starts a cluster, and returns it with its leader's writer. */
export async function withWriter<T extends object>(start: () => Promise<T>): Promise<T & { readonly writer: Writer }> {
  const lead = vi.spyOn(Store.prototype, "lead");
  const started = await start();
  const writer: Writer = lead.mock.results.at(-1)?.value;
  lead.mockRestore();
  return { ...started, writer };
}

interface Stage {
  readonly cluster: SimCluster;
  readonly writer: Writer;
  readonly skep: (line: string) => Promise<{ exit: number; out: string; err: string }>;
}

/** Lets directories be converted, and volumes go to and from archives, without their files. Call it before the daemons restart. */
export function allowTransfers({ hosts }: SimCluster): void {
  const send = (step: Step) => Array.fromAsync(step.pipe(singleChunk(new Uint8Array(2_048)))).then(() => ({}));
  const receive = (step: Step) => Array.fromAsync(step.pipe(singleChunk(new Uint8Array()))).then(() => ({}));
  const done = async (): Promise<void> => {};
  const directories = {
    resolve: async (path: string) => path,
    exists: async (path: string) => !path.includes(".skep-"),
    requireReplaceable: done,
    make: done,
    rename: done,
    removeStaging: done,
  };
  for (const host of hosts)
    host.volumeFiles = {
      ...host.volumeFiles,
      directories,
      pack: (_volume, _facts, step) => send(step),
      unpack: (_staging, step) => receive(step).then(() => ({ isVerified: true })),
    };
}

/** What `volume restore` reads. */
export const archive = { "data.tar": " ".repeat(2_048) };

/** Every command must succeed, so that no rule holds only because its command did nothing. */
export async function runSpecial({ form, needs }: SpecialForm, { cluster, writer, skep }: Stage): Promise<void> {
  const rows = [...cluster.store.table("volume").all()];
  const volume = rows.find(({ id }) => !id.startsWith("/"));
  const home = cluster.hosts.find(({ nodeId }) => nodeId === volume?.home);
  const words: Readonly<Record<string, string | undefined>> = {
    VOLUME: volume?.id,
    DIRECTORY: rows.find(({ id }) => id.startsWith("/"))?.id,
    NODE: home?.nodeId,
    OTHER: cluster.hosts.find((host) => host !== home)?.nodeId,
  };
  if (needs === "drill")
    await cluster.do(writer.update((tx) => tx.cluster && tx.put("cluster", { ...tx.cluster, isDrill: true })));
  // That command goes to the node's own daemon.
  if (form.startsWith("swarm leave")) await cluster.do(cluster.leave(home ?? expect.unreachable()));
  else if (needs === "hosts") (home ?? expect.unreachable()).powerOff();
  if (needs === "hosts") await cluster.advance(30_000);
  const first = needs === "backup" ? ["backup init /mnt/backups", "backup run"] : [];
  for (const line of form.startsWith("swarm leave") ? [] : [...first, ...form.split(" && ")]) {
    // The simulated containers never end.
    const typed = line.replace("job run", "$& -d").replace(/[A-Z]{4,}/g, (word) => words[word] ?? word);
    const { exit, out, err } = await skep(typed);
    expect(exit, `${line}\n${out}${err}`).toBe(0);
  }
  await cluster.advance(10_000);
}
