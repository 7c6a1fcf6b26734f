// What a single replica has written to an anonymous volume reaches its successor, whichever command creates that task.
import { resolve } from "node:path";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { NodeAvailability } from "../../../src/gen/skep/v1/specs.ts";
import { SimCluster } from "../../simulator/cluster/index.ts";
import { freshSeed } from "../../support/seeds.ts";
import { changeForms } from "../support/changes.ts";
import { commandLineOf } from "../support/cluster.ts";
import { answer } from "../support/io.ts";
import { problemsOf } from "../support/problems.ts";
import { allowTransfers, archive, runSpecial, specialForms, withWriter } from "../support/special-changes.ts";
import { addImageVolumes } from "./image-volumes.ts";

interface Setup {
  readonly by: "compose up" | "stack deploy" | "service create";
  /** `filled` has a file of its own in its VOLUME. */
  readonly image: "empty" | "filled";
  readonly labels?: readonly string[];
}

const setups: readonly Setup[] = [
  { by: "compose up", image: "empty" },
  { by: "compose up", image: "filled" },
  { by: "stack deploy", image: "empty" },
  { by: "stack deploy", image: "filled" },
  { by: "service create", image: "empty" },
  { by: "service create", image: "filled" },
  { by: "stack deploy", image: "empty", labels: ["skep.canary=1"] },
  { by: "service create", image: "filled", labels: ["skep.autoscale.max=3", "skep.autoscale.cpu=70%"] },
];

/** Commands that ask for a new volume. As in Docker Compose, `down` and `rm` bring back the files of an image. */
function renews({ by, image }: Setup, line: string): boolean {
  if (by === "service create") return line.startsWith("service rm");
  return line.includes("--renew-anon-volumes") || (image === "filled" && /^compose (down|rm)/.test(line));
}

async function start({ by, image, labels = [] }: Setup) {
  const { cluster, writer } = await withWriter(async () => ({ cluster: await SimCluster.start({ hosts: 2 }) }));
  allowTransfers(cluster);
  const { containersOf } = await addImageVolumes(cluster, { "empty:1": { "/d": [] }, "filled:1": { "/d": ["own"] } });
  const registry = () => answer(200, { Descriptor: { digest: `sha256:${"1".repeat(64)}` } });
  const run = commandLineOf(cluster, { registry });
  let count = 0;
  const skep = async (line: string) => {
    const deploy = { labels, update_config: { monitor: "1s" } };
    const app = {
      image: `${image}:1`,
      environment: [`N=${++count}`],
      secrets: ["shop_key"],
      configs: ["shop_conf"],
      deploy,
    };
    const payloads = { secrets: { shop_key: { external: true } }, configs: { shop_conf: { external: true } } };
    const files = { "compose.yaml": JSON.stringify({ name: "shop", services: { app }, ...payloads }), ...archive };
    const node = cluster.running("shop_app")[0]?.nodeId;
    const drained = [...cluster.store.table("node").all()].find(
      ({ id, spec }) =>
        spec?.availability === NodeAvailability.DRAIN && cluster.hosts.some(({ nodeId }) => nodeId === id),
    );
    const other = cluster.hosts.find(({ nodeId }) => nodeId !== node)?.nodeId;
    const typed = line
      .replace("data.tar", resolve("data.tar"))
      .replace("NODE", drained?.id ?? node ?? "")
      .replace("OTHER", other ?? "");
    const result = await run(typed, { files, stdin: `value ${count}`, isMerged: true });
    await cluster.advance(8_000);
    return result;
  };
  const flags = [
    "--secret shop_key --config shop_conf --update-monitor 1s",
    ...labels.map((label) => `--label ${label}`),
  ];
  const first = {
    "compose up": ["compose up -d", "compose up -d"],
    "stack deploy": ["stack deploy shop", `stack deploy -d shop`],
    "service create": [
      `service create --name shop_app ${flags.join(" ")} ${image}:1`,
      "service update --env-add N=0 shop_app",
    ],
  }[by];
  if (labels.includes("skep.canary=1")) first.push("service promote shop_app");
  for (const line of ["secret create shop_key -", "config create shop_conf -", ...first]) {
    const { exit, out } = await skep(line);
    expect(exit, `${line}\n${out}`).toBe(0);
  }
  return { cluster, writer, skep, containers: () => containersOf("shop_app") };
}

async function check(setup: Setup, forms: readonly (readonly string[])[]): Promise<void> {
  const { cluster, skep, containers } = await start(setup);
  let story = "";
  let written: readonly string[] = [];
  let comparisons = 0;
  for (const [at, form] of forms.entries()) {
    const [only, ...others] = containers();
    if (only && others.length === 0) {
      only.write(`/d/${at}`);
      written = [...written, `/d/${at}`];
      await cluster.advance(2_000);
    }
    for (const line of form) {
      const { exit, out } = await skep(line);
      story += `$ ${line} (${exit})\n${out.slice(-500)}`;
      if (exit === 0 && renews(setup, line)) written = [];
      // Whenever the service runs, one of its tasks has every file, and no other has any.
      const counts = containers().map((each) => written.filter((file) => each.files().includes(file)).length);
      if (counts.length === 0 || written.length === 0) continue;
      expect(counts.filter(Boolean), story).toEqual([written.length]);
      comparisons++;
    }
  }
  fc.pre(comparisons > 0);
}

const formsFor = ({ by }: Setup) =>
  changeForms().filter((form) => by !== "service create" || !form.some((line) => /^(compose|stack) /.test(line)));

test.each(setups)("after %j, each command passes the files on or is refused", { timeout: 300_000 }, async (setup) => {
  const forms = fc.shuffledSubarray(formsFor(setup), { minLength: 6, maxLength: 6 });
  const numRuns = Number(process.env["SIM_SEEDS"] ?? 2);
  await fc.assert(
    fc.asyncProperty(forms, (each) => check(setup, each)),
    { numRuns, seed: freshSeed(setups.indexOf(setup) + 1), endOnFailure: true },
  );
});

/** A job has no successor, and a directory is no anonymous volume. */
const special = specialForms.filter(({ needs }) => needs !== "job" && needs !== "directory");

test.each(special)("$form passes the files on, or gives them up with their node", async (form) => {
  const labels = form.needs === "site" ? ["skep.http=http://shop.test:80"] : [];
  const stage = await start({ by: "stack deploy", image: "empty", labels });
  const { cluster, skep, containers } = stage;
  containers()[0]?.write("/d/rows");
  await cluster.advance(60_000);
  // After a failover, the volume would have a new home, and nothing to forget.
  const other =
    form.form.startsWith("volume forget") && cluster.hosts.find(({ name }) => !cluster.spread("shop_app")[name]);
  if (other) await skep(`node update --availability pause ${other.name}`);
  await runSpecial(form, stage);
  if (other) await skep(`node update --availability active ${other.name}`);
  const isLost = form.needs === "hosts";
  if (isLost && !other) expect(JSON.stringify(problemsOf(cluster))).toContain("shop_app.d.");
  if (!isLost) await skep("service update --force shop_app");
  expect(containers().map((each) => each.files())).toEqual([isLost ? [] : ["/d/rows"]]);
});
