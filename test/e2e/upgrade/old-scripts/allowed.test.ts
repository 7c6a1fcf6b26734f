// Each entry of the list covers its fix, and no regression that is planted just outside it.

import { expect, test } from "vitest";
import { allowed } from "./allowed.js";
import { differencesOf, type Ran } from "./compare.js";
import { aService, type Project } from "./project.js";
import type { Workflow } from "./workflow.js";

/** A story is a list of steps. Its last step has the differences. */
type Story = readonly Ran[];

interface Setting {
  readonly project?: Partial<Project>;
  readonly workflow?: Partial<Workflow>;
  readonly setUp?: string;
  readonly was?: string;
  readonly is?: string;
}

const db = aService("db", { mounts: ["data:/data"] });
const usualProject: Project = { services: [db], version: 1, generated: [], volume: "data", external: [] };
const usualWorkflow: Workflow = {
  cli: "skep",
  usesCompose: false,
  place: "laptop",
  git: "full",
  isAuto: false,
  umask: "022",
  chmods: [],
  isHome: false,
};

/** `was` and `is` of the setting are the outputs. */
function command(kind: string, line: string, [was, is] = [0, 0], setting: Setting = {}): Ran {
  const context = {
    project: { ...usualProject, ...setting.project },
    workflow: { ...usualWorkflow, ...setting.workflow },
  };
  return {
    step: { kind, line, stack: "shop", setUp: setting.setUp ?? "", context },
    was: { code: was, facts: [], output: setting.was ?? "" },
    is: { code: is, facts: [], output: setting.is ?? "" },
  };
}

/** An empty fact is absent. */
function view(was: string, is = was, setting: Setting = {}): Ran {
  const ran = command("view", "", [0, 0], setting);
  const factsOf = (text: string) => text.split(", ").filter(Boolean);
  return {
    step: { ...ran.step, reads: "view" },
    was: { ...ran.was, facts: factsOf(was) },
    is: { ...ran.is, facts: factsOf(is) },
  };
}

const deployLine = "skep stack deploy shop";
const deploy = command("deploy", deployLine);
const rollback = command("stack rollback", "skep stack rollback shop");
const version = (number: number) => `db task version=${number}`;
const file = (number: number) => `db /conf/app.conf content=version ${number}`;

const job = (generated: readonly string[], line = "skep stack deploy --auto 2 shop") =>
  command("deploy", line, [0, 0], { project: { generated } });
const loses = (name: string) => view(`web /conf/${name} mode=644`, "");

const umask000 = { workflow: { umask: "000", chmods: ["777 html/uploads"] } };
const opens = (path: string, setting: Setting) => view(`web ${path} mode=755`, `web ${path} mode=777`, setting);

const scales = (volumesFrom: string, was: string, is: string, replicas = 3): Story => [
  command("scale", `skep service scale shop_worker=${replicas}`),
  view(was, is, { project: { services: [aService("worker", { volumesFrom, replicas: 2 })] } }),
];

const home = { workflow: { isHome: true } };
const readOnly = { was: "touch: /uploads/run: Read-only file system" };
const pair = (setUp: string, codes: [number, number]) => command("pair", deployLine, codes, { setUp });

const addressed = (address: "inside" | "outside", external: Project["external"] = ["network"]) => ({
  project: { services: [aService("web", { address })], external },
});

const emptySubmodule = { project: { submodule: "empty" }, was: "the submodule is not checked out" } as const;
const preview = (path: string, codes: [number, number]) =>
  command("preview", `env PREVIEW_SITE=shop.test${path} ${deployLine}`, codes);

const keepsVolume = view("", "stack data volume=present");
const downV = (project: Partial<Project>) => command("down -v", "skep compose down -v", [0, 0], { project });
const stackRm = (project: Partial<Project>) => command("stack rm", "skep stack rm --volumes shop", [0, 0], { project });

const renames = (service: Project["services"][number], flags = ""): Story => [
  view("db /data mode=755"),
  command("deploy", `${deployLine}${flags}`, [0, 1], { project: { services: [service] }, is: "add --prune" }),
];

const findsUpload = (writer: string, codes: [number, number]): Story => [
  view(`${writer} /uploads/upload mode=644`),
  command("run", "skep service run shop_db test -f /uploads/upload", codes),
];

/** `web` has version 2 of the file. */
function besideWeb(name: string, was: number, is: number, mode = ""): Ran {
  const facts = (number: number) => `web /app.json content=2, ${name} /app.json content=${number}`;
  const web = aService("web", { mounts: [`./app.json:/app.json${mode}`] });
  return view(facts(was), facts(is), { project: { services: [web, db] } });
}

const stop = command("stop", "skep stack stop shop && skep stack start shop");
const restart = command("restart", "skep compose -p shop restart db");
const refused = command("huge reservation", deployLine, [1, 1]);
const twoReleases = [deploy, view(version(1)), deploy, view(version(2))];
const composeRun = command("compose run", "skep compose -p shop run tool");
const down = command("down", "skep compose -p shop down");

const cases: readonly { entry: string; fixes: readonly Story[]; planted: Readonly<Record<string, Story>> }[] = [
  {
    entry: "revoked key",
    fixes: [[job(["alice.key"]), loses("bob.key")]],
    planted: {
      "a key that is still generated is lost": [job(["alice.key", "bob.key"]), loses("bob.key")],
      "the other key is lost too": [job(["alice.key"]), loses("alice.key")],
      "a user's fresh clone drops the key": [job(["alice.key"], deployLine), loses("bob.key")],
    },
  },
  {
    entry: "umask 000",
    fixes: [[opens("/html/uploads", umask000)]],
    planted: {
      "another directory becomes writable": [opens("/html", umask000)],
      "it becomes writable without a chmod": [opens("/html/uploads", { workflow: { umask: "000" } })],
    },
  },
  {
    entry: "service scale",
    fixes: [
      scales("web", "worker task running=2", "worker task running=3"),
      scales("web", "worker task running=2, worker task user=0", "", 0),
    ],
    planted: {
      "it gets another number": scales("web", "worker task running=2", "worker task running=1"),
      "the source is scaled too": scales("web", "web task running=2", "web task running=3"),
      "it has no volumes_from": scales("", "worker task running=2", "worker task running=3"),
    },
  },
  {
    entry: "its cache",
    fixes: [[view("web /app/.cache mode=700", "", home)]],
    planted: {
      "a cache appears": [view("", "web /app/.cache mode=700", home)],
      "a project file is lost": [view("web /app/app.json mode=644", "", home)],
    },
  },
  {
    entry: "service run",
    fixes: [[command("run", "", [1, 0], readOnly)]],
    planted: {
      "a run starts to fail": [command("run", "", [0, 1], readOnly)],
      "a run's exit code is lost": [command("run", "", [3, 0])],
    },
  },
  {
    entry: "recently written",
    fixes: [findsUpload("db", [1, 0])],
    planted: {
      "a run no longer sees the file": findsUpload("db", [0, 1]),
      "a run sees another service's file": findsUpload("web", [1, 0]),
    },
  },
  {
    entry: "stayed pending",
    fixes: [[pair("app.json:ro reservations", [1, 0])]],
    planted: {
      "two writers of a volume run apart": [pair("data:/data reservations", [1, 0])],
      "the pair starts to fail": [pair("app.json:ro reservations", [0, 1])],
    },
  },
  {
    entry: "fixed address",
    fixes: [
      [command("deploy", deployLine, [1, 0], addressed("outside"))],
      [command("second stack", deployLine, [1, 0], addressed("inside"))],
    ],
    planted: {
      "a refusal is lost for a usable address": [command("deploy", deployLine, [1, 0], addressed("inside"))],
      "two stacks get one subnet": [command("second stack", deployLine, [1, 0], addressed("inside", []))],
      "compose up accepts it": [command("deploy", "skep compose -p shop up -d", [1, 0], addressed("outside"))],
    },
  },
  {
    entry: "submodule",
    fixes: [[command("deploy", deployLine, [1, 0], emptySubmodule)]],
    planted: {
      "tasks lose the submodule's files": [
        view("web /html/theme/style.css mode=644"),
        command("deploy", deployLine, [1, 0], emptySubmodule),
      ],
      "another refusal is lost": [command("deploy", deployLine, [1, 0], { ...emptySubmodule, was: "is held" })],
    },
  },
  {
    entry: "A preview",
    fixes: [[preview("/pr-42", [1, 0])]],
    planted: {
      "a preview takes another path": [preview("/api", [1, 0])],
      "a preview is refused": [preview("/pr-42", [0, 1])],
    },
  },
  {
    entry: "external volume",
    fixes: [
      [downV({ external: ["volume"] }), keepsVolume],
      [downV({ volume: "data2" }), keepsVolume],
      [stackRm({ external: ["volume"] }), keepsVolume],
    ],
    planted: {
      "down -v keeps the project's own volume": [downV({}), keepsVolume],
      "stack rm --volumes keeps an old volume": [stackRm({ volume: "data2" }), keepsVolume],
      "a volume is deleted": [downV({ external: ["volume"] }), view("stack data volume=present", "")],
    },
  },
  {
    entry: "second writer",
    fixes: [renames({ ...db, name: "db2" })],
    planted: {
      "a rename with --prune is refused": renames({ ...db, name: "db2" }, " --prune"),
      "a rename without data is refused": renames(aService("db2", {})),
      "an ordinary deploy is refused": renames(db),
    },
  },
  {
    entry: "A restart",
    fixes: [[deploy, view(file(2)), restart, view(file(1), file(2))]],
    planted: {
      "a restart brings other files": [deploy, view(file(2)), restart, view(file(2), file(1))],
      "a restart misses an edit on the server": [
        deploy,
        view(file(1)),
        restart,
        view(file(2), file(1), { workflow: { place: "server" } }),
      ],
      "a deploy keeps the old files": [restart, view(file(1)), deploy, view(file(2), file(1))],
    },
  },
  {
    entry: "restarted orphan",
    fixes: [[stop, besideWeb("old", 1, 2)]],
    planted: {
      "an orphan gets an older file": [stop, besideWeb("old", 2, 1)],
      "an orphan's file changes without a restart": [deploy, besideWeb("old", 1, 2)],
      "an orphan's read-only copy changes": [stop, besideWeb("old", 1, 2, ":ro")],
      "the file of a declared service changes": [stop, besideWeb("db", 1, 2)],
    },
  },
  {
    entry: "refused deploy",
    fixes: [[...twoReleases, refused, view(version(2)), rollback, view(version(1), version(2))]],
    planted: {
      "a rollback of a good deploy does nothing": [...twoReleases, rollback, view(version(1), version(2))],
      "the rollback removes the service": [...twoReleases, refused, view(version(2)), rollback, view(version(1), "")],
      "the rollback fails": [...twoReleases, refused, command("stack rollback", rollback.step.line, [0, 1])],
    },
  },
  {
    entry: "used up",
    fixes: [
      [...twoReleases, composeRun, rollback, view(version(2), version(1))],
      [down, ...twoReleases, command("stack rollback", rollback.step.line, [1, 0])],
    ],
    planted: {
      "the rollback stays on the release": [...twoReleases, composeRun, rollback, view(version(1), version(2))],
      "it differs without a run or a down": [...twoReleases, rollback, view(version(2), version(1))],
      "it loses data": [...twoReleases, composeRun, rollback, view("db /data/upload mode=644", "")],
    },
  },
];

/** For each difference of the story's last step, the entry that covers it. */
function entriesFor(story: Story): readonly (string | undefined)[] {
  const differences = differencesOf(story.at(-1) ?? expect.unreachable(), story.slice(0, -1));
  return [...new Set(differences.map((each) => allowed.find(({ covers }) => covers(each))?.wrongResult))];
}

test("each entry has a case", () => {
  expect(allowed.map(({ wrongResult }) => wrongResult)).toEqual(
    cases.map(({ entry }) => expect.stringContaining(entry)),
  );
});

test.each(cases)("the entry for $entry covers its fix", ({ entry, fixes }) => {
  expect(fixes.map(entriesFor)).toEqual(fixes.map(() => [expect.stringContaining(entry)]));
});

test.each(cases.flatMap(({ planted }) => Object.entries(planted)))("it is not allowed that %s", (_, story) => {
  expect(entriesFor(story)).toEqual([undefined]);
});

test("a replaced task is a difference of its own, unless the service differs anyway", () => {
  const kept = "web task started=0";
  const replaced = "web task started=1";
  expect(entriesFor([view(kept, replaced)])).toEqual([undefined]);
  expect(entriesFor([job(["alice.key"]), view(`${kept}, web /conf/bob.key mode=644`, replaced)])).toEqual([
    expect.stringContaining("revoked key"),
  ]);
});
