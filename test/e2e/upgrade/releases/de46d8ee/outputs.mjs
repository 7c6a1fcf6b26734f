// Names what a checkout lacks of outputs.json: what `skep compose` prints and reads, Compose keys, log lines and kinds of
// problems. Each name has a set of words, and more is fine. So is a word that the changelog names. RECORD
// works as for surface.mjs.
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { onHost, writeFiles } from "../a81e8b05/lib.mjs";
import { containersOf } from "../e0a68b79/lib.mjs";
import { removalsIn } from "../lib/changelog.mjs";
import { addresses, Hosts, run } from "../lib/hosts.mjs";

const [script, checkout] = process.argv.slice(1);
const file = path.join(path.dirname(script), "outputs.json");
const hosts = new Hosts(checkout, fs.mkdtempSync(path.join(os.tmpdir(), "skep-surface-")));
const found = {};

// The first column of the reference's tables. A Compose key that is ignored may be applied later, but never refused.
for (const [name, page] of [
  ["Compose keys", "compose"],
  ["log lines", "log-lines"],
  ["kinds of problems", "problems"],
]) {
  const text = fs.readFileSync(path.join(checkout, `docs/reference/${page}.md`), "utf8");
  const cells = text.match(/^\| `[^`]+`(, `[^`]+`)*/gm).join();
  found[name] = [...cells.matchAll(/`([^`]+)`/g)].map(([, word]) => word.replace("services.NAME.", ""));
  // A key that is "like" another has the keys below that one.
  for (const [, twin, original] of text.matchAll(/^\| `([^`]+)` \| like `([^`]+)`/gm)) {
    const below = found[name].filter((key) => key.startsWith(`${original}.`) || key.startsWith(`${original}[]`));
    found[name].push(...below.map((key) => twin + key.slice(original.length)));
  }
}

const services = {
  db: onHost({ container_name: "pg", environment: { FROM: "${FROM:-default}" }, volumes: ["rows:/data"] }),
  web: onHost({ depends_on: ["db"] }),
  debug: onHost({ profiles: ["debug"] }),
  tests: onHost({ profiles: ["tests"], labels: { "skep.sim": "exit=0@2s" } }),
};
const project = writeFiles(path.join(hosts.directory, "shop"), {
  "compose.yaml": { services, volumes: { rows: {} } },
  "more.yaml": { services: { more: onHost() } },
  ".env": "FROM=dotenv\n",
  "other.env": "FROM=other\n",
});
const compose = (line) => {
  const words = line.split(" ");
  const skep = [process.execPath, path.join(checkout, "bin/skep.js"), "-H", `unix://${hosts.sock("m1")}`, "compose"];
  return run(
    "env",
    [
      ...words.filter((word) => word.startsWith("COMPOSE_")),
      ...skep,
      ...words.filter((word) => !word.startsWith("COMPOSE_")),
    ],
    project,
  );
};
/** Notes whether the command succeeds, and the words that `describe` finds in its stdout. */
const note = async (line, describe = () => [], name = line) =>
  (found[`compose: ${name}`] = await compose(line).then(
    (text) => ["succeeds", ...describe(text)],
    () => ["fails"],
  ));
const lines = (text) => text.split("\n");
const columns = (text) =>
  lines(text)[0]
    .split(/ {2,}/)
    .map((title, at) => `column ${at + 1} ${title}`);
const fields = (text) => [
  `starts with ${text[0]}`,
  ...Object.entries([JSON.parse(lines(text)[0])].flat()[0]).map(([key, value]) => `${key}:${typeof value}`),
];
const merged = (text) =>
  [JSON.parse(text)].flatMap(({ name, services: all }) => [
    `name ${name}`,
    ...Object.keys(all),
    `FROM=${all.db.environment.FROM}`,
  ]);
const states = (after) =>
  note("ps --all --format {{.Name}}/{{.Project}}/{{.Service}}/{{.State}}", lines, `ps after ${after}`);

try {
  await hosts.start("m1");
  await hosts.skep("m1", "swarm", "init", ...addresses);
  const variables = [
    "COMPOSE_PROJECT_NAME=other",
    "COMPOSE_PROFILES=debug",
    "COMPOSE_FILE=compose.yaml:more.yaml",
    "COMPOSE_FILE=compose.yaml;more.yaml COMPOSE_PATH_SEPARATOR=;",
    "COMPOSE_ENV_FILES=other.env",
    "COMPOSE_DISABLE_ENV_FILE=true",
  ];
  for (const variable of variables) await note(`${variable} config --format json`, merged);
  for (const list of ["services", "volumes", "images", "profiles"]) await note(`config --${list}`, lines);
  await note("config --variables", columns);
  await note("config --hash db", (text) => (/^db [0-9a-f]{64}$/.test(text) ? ["a name and a hash"] : []));
  for (const line of [
    "config --no-normalize",
    "config --no-path-resolution",
    "--dry-run up -d",
    "--dry-run up -d absent",
  ])
    await note(line);
  await states("--dry-run");
  await note("version --short", (text) => (/^\d+\.\d+\.\d+$/.test(text) ? ["three numbers"] : []));
  await note("version --format json", fields);
  for (const line of ["up -d absent", "up --wait"]) await note(line);
  for (const list of ["ps", "ls", "volumes"])
    await Promise.all([note(list, columns), note(`${list} --format json`, fields)]);
  await Promise.all([
    note("ps --services", lines),
    note("ls -q", lines),
    note("ls --format {{.Status}}", lines),
    note("logs --tail 1 db"),
  ]);
  await Promise.all([note("volumes -q", lines), note("stats --no-stream", columns), note("logs --index 1 db")]);
  await note("events --json --since 1h --until 0s db", fields);
  const [{ Config }] = await containersOf(hosts, "m1", "shop_db");
  found["labels of a container"] = Object.entries(Config.Labels).flatMap(([name, value]) =>
    !name.startsWith("com.docker.compose.")
      ? []
      : /project$|service$|oneoff|number/.test(name)
        ? `${name}=${value}`
        : name,
  );
  found["names of a container"] = (
    await Promise.all(
      ["pg", "shop-web-1"].map(async (name) =>
        (await hosts.call("m1", "GET", `/v1.44/containers/${name}/json`)).status === 200 ? name : [],
      ),
    )
  ).flat();
  for (const line of [
    "scale web=2",
    "scale web=1",
    "stop web",
    "start web",
    "stop --timeout 1 web",
    "start web",
    "restart web",
    "kill",
    "rm -f web",
    "create",
    "down",
  ])
    await note(line).then(() => states(line));
  for (const line of ["up --exit-code-from tests tests", "wait tests", "--profile tests down -v", "down -v"])
    await note(line);
} finally {
  await hosts.stopAll();
  fs.rmSync(hosts.directory, { recursive: true, force: true });
}

const wanted = process.env.RECORD === "1" ? found : JSON.parse(fs.readFileSync(file, "utf8"));
const pick = (isThere) =>
  Object.entries(wanted).map(([name, words]) => [
    name,
    [...new Set(words)].filter((word) => isThere === Boolean(found[name]?.includes(word))),
  ]);
if (process.env.RECORD)
  fs.writeFileSync(
    file,
    `{\n${pick(true)
      .map((pair) => ` ${pair.map((each) => JSON.stringify(each)).join(": ")}`)
      .sort()
      .join(",\n")}\n}\n`,
  );
else {
  const isAnnounced = removalsIn(checkout);
  const gone = pick(false).flatMap(([name, words]) =>
    words.filter((word) => !isAnnounced(name, word)).map((word) => `\n      lacks ${String(name)}: ${String(word)}`),
  );
  console.log(
    `${gone.length > 0 ? "FAIL" : "ok  "}  ${Object.keys(wanted).length} outputs with ${Object.values(wanted).flat().length} details${gone.join("")}`,
  );
  process.exitCode = Number(gone.length > 0);
}
