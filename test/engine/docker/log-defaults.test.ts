import { expect, onTestFinished, test } from "vitest";
import { FakeEngine, json } from "./fake-engine.ts";

test("tasks that start together share one container that reveals the log defaults, but no failure", async () => {
  const fake = await FakeEngine.start();
  onTestFinished(() => fake.close());
  const LogConfig = { Type: "json-file", Config: {} };
  let creates = 0;
  fake.answers["POST /containers/create"] = (...call) =>
    (++creates === 1 ? json({ message: "No such image" }, 404) : json({ Id: "c1" }, 201))(...call);
  fake.answers["GET /containers/c1/json"] = json({ HostConfig: { LogConfig } });
  const { signal } = new AbortController();
  const results = await Promise.all(
    ["a", "b", "c", "d"].map((name) => fake.client.logDefaults(name, "web", signal).catch(() => [])),
  );
  expect([creates, results.flat()]).toEqual([2, [LogConfig, LogConfig, LogConfig]]);
});

test("a prune during the look-up of an image's user is not taken for an image without /etc/passwd", async () => {
  const fake = await FakeEngine.start();
  onTestFinished(() => fake.close());
  fake.answers["GET /images/web/json"] = json({ Id: "i1", Config: { User: "1000" } });
  fake.answers["POST /containers/create"] = json({ Id: "c1" }, 201);
  const resolve = () =>
    fake.client.resolveUser({ image: "web", user: "", name: "check" }, new AbortController().signal);
  await expect(resolve()).rejects.toThrow("not found");
  fake.answers["GET /containers/c1/json"] = json({ State: { Status: "created" } });
  expect(await resolve()).toEqual({ uid: 1000, gid: 0 });
});

test("questions about an image share a request, but none that was sent before them", async () => {
  const fake = await FakeEngine.start();
  onTestFinished(() => fake.close());
  const { client } = fake;
  const { signal } = new AbortController();
  const late = Promise.withResolvers<string | undefined>();
  fake.answers["GET /images/web/json"] = (...call) => {
    fake.answers["GET /images/web/json"] = json({ Id: "new" });
    late.resolve(client.imageStore.idOf("web", signal));
    json({ Id: "old" })(...call);
  };
  const leaving = new AbortController();
  const left = client.hasImage("web", leaving.signal).catch(() => "aborted");
  const together = [client.hasImage("web", signal), client.imageStore.idOf("web", signal)];
  leaving.abort();
  expect(await Promise.all([left, ...together, late.promise])).toEqual(["aborted", true, "old", "new"]);
  expect(fake.requests.filter((request) => request.includes("/images/"))).toHaveLength(2);
});
