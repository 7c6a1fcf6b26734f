// No answer to a credential of the stack `shop` changes when the stack `blog` does. Two swarms start alike, `blog` changes
// in one of them, and both are asked at the same virtual time. The questions come from the API's table of routes, so a
// new route is tested without an entry here.

import { expect, test } from "vitest";
import type { ApiBody } from "../../../../src/api/index.ts";
import { routes } from "../../../../src/api/routes/index.ts";
import { SeededRandom } from "../../../simulator/index.ts";
import { freshSeed } from "../../../support/seeds.ts";
import { examples } from "../../fuzz/examples.ts";
import { type Agency, startAgency } from "./agency.ts";

const failing = { more: "lost: {image: blog-lost:1, deploy: {placement: {constraints: [node.labels.blog==1]}}}" };

/** In any order. One that fails is a change too. */
const changes: readonly ((agency: Agency) => Promise<unknown>)[] = [
  ({ skep }) => skep("admin", "blog up -d", failing),
  ({ skep }) => skep("admin", "service scale -d blog_web=3"),
  ({ skep }) => skep("admin", "secret rotate -d blog_key /p/compose.yaml"),
  ({ skep }) => skep("admin", "backup run blog_data"),
  ({ skep }) => skep("admin", "backup restore -y blog_data"),
  ({ skep }) => skep("admin", "site maintenance on blog.example.com"),
  ({ skep }) => skep("admin", "access create --env --role deployer --stack blog --expires 1h blog-ci"),
  ({ skep }) => skep("admin", "stack rollback -d -y blog"),
  ({ skep }) => skep("admin", "blog stop"),
  ({ skep }) => skep("admin", "blog down"),
  async ({ engine }) => {
    const running = engine.containers.filter(({ name, phase }) => name.startsWith("blog_") && phase.kind === "running");
    for (const { id } of running) await engine.kill(id, "KILL", new AbortController().signal);
  },
];

interface Question {
  readonly method: string;
  readonly route: string;
  readonly target: string;
  readonly body: string;
}

/** The names and IDs of a stack's objects, by the path segment before `{id}`. */
function namesOf({ cluster: { store }, engine }: Agency, stack: string): Readonly<Record<string, readonly string[]>> {
  const isOwn = (name = ""): boolean => name.startsWith(`${stack}_`);
  const services = [...store.table("service").all()].filter(({ name }) => isOwn(name));
  const payloads = (kind: "secret" | "config") =>
    [...store.table(kind).all()].flatMap(({ id, spec }) =>
      isOwn(spec?.annotations?.name) ? [id, spec?.annotations?.name ?? ""] : [],
    );
  const ofServices = services.flatMap(({ id, name }) => [id, name]);
  return {
    services: ofServices,
    jobs: ofServices,
    runs: ofServices,
    tasks: services.flatMap(({ id }) => [...store.table("task").by("service", id)].map((task) => task.id)),
    networks: [...store.table("network").all()].flatMap(({ id, name }) => (isOwn(name) ? [id, name] : [])),
    secrets: payloads("secret"),
    configs: payloads("config"),
    containers: [`${stack}-web-1`, ...engine.containers.flatMap(({ id, name }) => (isOwn(name) ? [id, name] : []))],
    volumes: [`${stack}_data`],
    backups: [`${stack}_data`, `@files:${stack}`],
    sites: [`${stack}.example.com`],
    nodes: [...store.table("node").all()].map(({ id }) => id),
  };
}

/** Reads and plans name both stacks. A change names only `blog`, so that it leaves `shop` as it is. */
function questionsFor(agency: Agency): readonly Question[] {
  const period = "since=1";
  const questions = routes.flatMap(({ method, path, action }) =>
    (action === "read" || action === "plan" ? ["shop", "blog"] : ["blog"]).flatMap((stack) => {
      const names = namesOf(agency, stack);
      const kind = /(\w+)\/\{id\}/.exec(path)?.[1] ?? "";
      const known = (each: string) => ({ id: names[each]?.[0] ?? stack, name: names[each]?.[1] ?? stack, version: 1 });
      const example = examples.find(([pattern]) => pattern.test(`${method} ${path}`))?.[1];
      const { body, query } = example?.({ random: new SeededRandom(1), name: `${stack}_web`, known }) ?? {};
      const named = [
        `stack=${stack}`,
        `service=${stack}_web`,
        `names=${stack},${stack}_data`,
        `site=${stack}.example.com`,
      ];
      const reads = ["all=1&status=1&verbose=1&output=1", `${period}&type=service`, `${period}&type=site`, ...named];
      const queries =
        method === "GET"
          ? reads.map((each) => `${each}&stdout=1`)
          : [new URLSearchParams({ ...query, stack, version: "1" }).toString()];
      return (names[kind] ?? [stack]).flatMap((id) =>
        queries.map((each) => ({
          method,
          route: path,
          target: `${path.replace("{id}", encodeURIComponent(id))}?${each}`,
          body: JSON.stringify(body ?? {}),
        })),
      );
    }),
  );
  return [...new Map(questions.map((each) => [`${each.method} ${each.target} ${each.body}`, each])).values()];
}

let requests = 0;

/** A stream is read until `signal` aborts. */
async function ask({ api, callerOf }: Agency, user: string, question: Omit<Question, "route">, signal: AbortSignal) {
  const [path = "", query = ""] = question.target.split("?");
  const { method, body } = question;
  const answer = await api.handle({
    id: `isolation${++requests}`,
    caller: callerOf(user),
    method,
    path: `/v1.52${path}`,
    query,
    headers: { "content-type": "application/json" },
    body: Buffer.from(method === "GET" ? "" : body),
    closed: () => signal,
  });
  return "passToEngine" in answer ? "passed to the engine" : `${answer.status} ${await textOf(answer.body)}`;
}

async function textOf(body: ApiBody): Promise<string> {
  const pieces = body.kind === "bytes" ? [body.bytes] : body.kind === "pieces" ? [...body.pieces] : [];
  try {
    if (body.kind === "stream") for await (const piece of body.stream) pieces.push(piece);
  } catch {
    // The client has left.
  }
  return Buffer.concat(pieces).toString();
}

async function answersOf(agency: Agency, questions: readonly Question[]) {
  const client = new AbortController();
  agency.cluster.clock.after(150, () => client.abort(new Error("the client has left")));
  const answers = ["client", "freelancer"].flatMap((user) =>
    questions.map(async (each) => ({
      asked: `${user}: ${each.method} ${each.target}`,
      text: await ask(agency, user, each, client.signal),
    })),
  );
  return agency.cluster.do(Promise.all(answers));
}

async function startBoth(): Promise<Agency> {
  const agency = await startAgency();
  await agency.ok("admin", "access create --env --role viewer --stack shop --grant logs client");
  await agency.ok("freelancer", "shop up -d");
  await agency.ok("admin", "blog up -d");
  await agency.cluster.advance(130_000);
  return agency;
}

test("no answer to one stack's viewer or deployer changes when another stack does", async () => {
  const calm = await startBoth();
  const busy = await startBoth();
  const questions = questionsFor(busy);
  expect(new Set(questions.map(({ method, route }) => `${method} ${route}`)).size).toBe(routes.length);
  const live = new AbortController();
  const streams = ["/events", "/skep/v1/overview"].map((target) =>
    ask(busy, "client", { method: "GET", target, body: "" }, live.signal),
  );

  const random = new SeededRandom(freshSeed(1));
  const drawn = changes.map((change) => ({ change, rank: random.int(1e6) })).sort((a, b) => a.rank - b.rank);
  const removal = { change: () => busy.ok("admin", "blog down -v --remove-orphans") };
  for (const round of [drawn.slice(0, 5), drawn.slice(5), [removal]]) {
    for (const { change } of round) await change(busy).then(() => busy.cluster.advance(2_000));
    const atMs = Math.ceil(busy.cluster.clock.monotonic() / 10_000) * 10_000 + 5_000;
    for (const { cluster } of [calm, busy]) await cluster.advance(atMs - cluster.clock.monotonic());
    const expected = await answersOf(calm, questions);
    const answers = await answersOf(busy, questions);
    const changed = answers.flatMap(({ asked, text }, at) =>
      text === expected[at]?.text ? [] : { asked, before: expected[at]?.text, after: text },
    );
    expect(changed).toEqual([]);
    expect(expected.filter(({ text }) => /^(500|passed)/.test(text))).toEqual([]);
    expect(
      expected.filter(({ asked, text }) => text.includes("blog") && !asked.includes("blog") && /GET/.test(asked)),
    ).toEqual([]);
  }

  await busy.ok("freelancer", "service scale -d shop_web=2");
  await busy.cluster.advance(1_000);
  live.abort(new Error("the client has left"));
  for (const text of await busy.cluster.do(Promise.all(streams))) {
    expect(text).toContain("shop_web");
    expect(text).not.toContain("blog");
  }
}, 120_000);
