// Generated projects with nested and overlapping mounts, in every order of starts. No deploy changes data, the order
// decides nothing, and after the loss of every host each task sees the same files, except those that `backup ls` listed.
// `SIM_SEEDS=50` adds random seeds, and `SIM_SEED=7` repeats one.
import { expect, test } from "vitest";
import { drawSeeds } from "../../support/seeds.js";
import { composeFileOf, drawProject, type Project, permutationsOf } from "./projects.js";
import { type Life, live } from "./run.js";

const service = (name: string, ...mounts: readonly string[]) => ({
  name,
  user: name === "web" ? "33" : "999",
  isTool: name === "extra",
  mounts: mounts.map((mount) => ({ path: mount.replace(/:ro$/, ""), isWritable: !mount.endsWith(":ro") })),
});
const files = { tracked: ["conf/site", "www/index"], ignored: ["app.conf", ".env", "node_modules/left-pad"] };

const named: Readonly<Record<string, Project>> = {
  "a checkout on the only server": {
    ...files,
    from: "server",
    services: [service("web", "www:ro", "app.conf:ro"), service("db", "data/pg")],
  },
  "a source tree around a database": {
    ...files,
    from: "laptop",
    services: [service("web", ""), service("db", "data/pg")],
  },
  "a reader of a database's parent": {
    ...files,
    from: "laptop",
    services: [service("web", "data:ro"), service("db", "data/pg")],
  },
};

const { first, all } = drawSeeds(0);
const repeated = process.env["SIM_SEED"]?.split(",").map(Number);
/** They found faults in read-only parents of other mounts. */
const known = [7, 9];
const seeds = repeated ?? [...known, ...all.filter((seed) => seed >= first)];
const projects = [
  ...(repeated ? [] : Object.entries(named)),
  ...seeds.map((seed) => [`the project of SIM_SEED=${seed}`, drawProject(seed)] as const),
];

test.each(projects)("every path is accounted for in %s", { timeout: 600_000 }, async (_, project) => {
  const lives: (Life & { readonly order: string })[] = [];
  for (const order of permutationsOf(project.services))
    lives.push({ ...(await live(project, order)), order: order.map(({ name }) => name).join(", ") });
  const outcomes = new Set(lives.map(({ outcome }) => JSON.stringify(outcome)));
  const failures = [
    ...lives.flatMap(({ failures, order }) => failures.map((text) => `${text} [${order}]`)),
    ...(outcomes.size > 1 ? [`the order decides nothing: ${[...outcomes].join(" or ")}`] : []),
  ];
  if (failures.length === 0) return;
  const { transcript } = lives.find((each) => each.failures.length > 0) ?? lives[0] ?? {};
  expect.fail(
    [...failures, "", JSON.stringify({ ...project, services: undefined }), composeFileOf(project), transcript].join(
      "\n",
    ),
  );
});
