// `skep volume` against whole clusters in memory.

import { describe, expect, test, vi } from "vitest";
import { wallTime } from "../../../src/base/index.ts";
import { humanSize } from "../../../src/cli/commands/volumes/words.ts";
import { runCli } from "../../../src/cli/index.ts";
import { listed, staleOn } from "../../support/copies.ts";
import { answer, fakeIo } from "../support/io.ts";
import { withDatabase } from "../support/volumes.ts";

const failure = (text: string) => ({ exit: 1, err: expect.stringContaining(text) });
const states = "volume ls --format {{.Name}}@{{.Node}}:{{.State}}";
const linesOf = ({ out }: { out: string }) => out.trimEnd().split("\n");

/** w2 has a stale copy and a set-aside copy. w3 has the rest of a move, and a volume of its own. */
async function withCopies() {
  const swarm = await withDatabase();
  swarm.add("w2", "data");
  swarm.add("w2", "data.skep-aside-1");
  swarm.add("w3", "data.skep-staging-m1");
  swarm.add("w3", "cache", { team: "a" });
  await swarm.put("data", { copies: staleOn(swarm.idOf("w2")) });
  return swarm;
}

describe("ls", () => {
  test("shows each copy with its node, its state and its users", async () => {
    const { skep } = await withCopies();
    expect((await skep("volume ls")).out).toMatchInlineSnapshot(`
      "DRIVER    VOLUME NAME            NODE      STATE        SIZE      LAST WRITE   USED BY   ERROR
      local     cache                  w3        local        N/A                              
      local     data                   w1        home         N/A                    db        
      local     data                   w2        stale        N/A                              
      local     data.skep-aside-1      w2        set aside    N/A                              
      local     data.skep-staging-m1   w3        unfinished   N/A                              
      "
    `);
  });

  test.each([
    ["-q", ["cache", "data", "data.skep-aside-1", "data.skep-staging-m1"]],
    ["-q --node w2", ["data", "data.skep-aside-1"]],
    ["-q -f state=stale", ["data"]],
    ["-q -f label=team=a", ["cache"]],
    ["-q -f dangling=true", ["cache"]],
    ["-q -f service=db -f name=aside", ["data.skep-aside-1"]],
  ])("%s", async (flags, names) => {
    const { skep } = await withCopies();
    expect(linesOf(await skep(`volume ls ${flags}`))).toEqual(names);
  });

  test("refuses a wrong filter and an unknown node", async () => {
    const { skep } = await withDatabase();
    expect(await skep("volume ls -f state=old")).toMatchObject(failure("use one of home, stale"));
    expect(await skep("volume ls -f size=1")).toMatchObject(failure("invalid filter 'size'"));
    expect(await skep("volume ls --node w9")).toMatchObject(failure("node w9 not found"));
  });

  test("keeps the line of a home that is down, and warns", async () => {
    const { skep, down } = await withDatabase();
    await down("w1");
    expect(await skep(states)).toEqual({
      exit: 0,
      out: "data@w1:node down\n",
      err: "WARNING: cannot list the volumes on w1: the node is not connected\n",
    });
  });

  test("shows a failed move, and a home without its volume", async () => {
    const { cluster, skep, put, idOf } = await withDatabase();
    await put("data", {
      failure: {
        at: wallTime(cluster.clock.now()),
        to: idOf("w2"),
        message: "no space left on w2",
        count: 1,
        isRequested: true,
      },
    });
    await put("lost", { home: idOf("w2") });
    expect(linesOf(await skep(`${states}:{{.Error}}`))).toEqual([
      "data@w1:failed move:no space left on w2",
      "lost@w2:missing:",
    ]);
  });
});

test("inspect gives the home and all copies", async () => {
  const { skep } = await withCopies();
  const [volume] = JSON.parse((await skep("volume inspect data")).out);
  expect(volume).toMatchObject({ Name: "data", Home: { Hostname: "w1", State: "ready" }, Services: ["db"] });
  expect(volume.Copies.map(({ Role }: { Role: string }) => Role)).toEqual(["home", "stale", "set aside", "unfinished"]);
  expect((await skep("volume inspect -f {{.Home.Hostname}} data")).out).toBe("w1\n");
  expect(await skep("volume inspect none")).toMatchObject(failure("get none: no such volume"));
});

test("inspect answers in time although an engine hangs", async () => {
  const { cluster, skep } = await withCopies();
  vi.spyOn(cluster.host("w2").engine, "describeVolumes").mockReturnValue(new Promise(() => {}));
  const [volume] = JSON.parse((await skep("volume inspect data")).out);
  expect(volume.Copies).toContainEqual(expect.objectContaining({ Role: "stale", Presence: "unknown" }));
  expect((await skep("volume ls")).err).toContain("cannot list the volumes on w2: timed out after 14 s");
});

describe("rm", () => {
  test("refuses a volume that a service names, even without tasks", async () => {
    const { skep, namesOn } = await withCopies();
    await skep("service scale db=0");
    expect(await skep("volume rm data")).toMatchObject(
      failure("in use by service db. 'skep volume rm --node w2 data'"),
    );
    expect(await skep("volume rm -f --node w1 data")).toMatchObject(failure("in use by service db"));
    expect([namesOn("w1"), namesOn("w2")]).toEqual([["data"], ["data", "data.skep-aside-1"]]);
  });

  test("removes one stale copy, and one set-aside copy", async () => {
    const { skep, namesOn, row, idOf } = await withCopies();
    expect(await skep("volume rm --node w2 data data.skep-aside-1")).toMatchObject({ exit: 0, err: "" });
    expect([namesOn("w1"), namesOn("w2")]).toEqual([["data"], []]);
    expect(listed(row())).toMatchObject({ home: idOf("w1"), stale: [] });
  });

  test("drops the row with the last copy, and says so the second time", async () => {
    const { cluster, skep, namesOn, row } = await withCopies();
    await skep("service rm db");
    await cluster.eventually("db has stopped", () => cluster.containers().length === 0);
    expect(await skep("volume rm data")).toEqual({ exit: 0, out: "data\n", err: "" });
    expect([namesOn("w1"), namesOn("w2"), row()]).toEqual([[], ["data.skep-aside-1"], undefined]);
    expect(await skep("volume rm data")).toMatchObject(failure("no such volume"));
    expect(await skep("volume rm -f data")).toMatchObject({ exit: 0 });
  });

  test("keeps all copies while the home is down", async () => {
    const { skep, namesOn, down } = await withCopies();
    await down("w1");
    await skep("service rm db");
    expect(await skep("volume rm -f data")).toMatchObject(failure("its home node w1 is not responding"));
    expect(await skep("volume rm --node w2 data")).toMatchObject(failure("this may be the last copy"));
    expect(namesOn("w2")).toContain("data");
    expect(await skep("volume rm -f --node w2 data")).toMatchObject({ exit: 0 });
    expect(namesOn("w2")).not.toContain("data");
  });

  test("keeps a stale copy on a node that is down in the row", async () => {
    const { cluster, skep, row, down, idOf } = await withCopies();
    await skep("service rm db");
    await down("w2");
    await cluster.eventually("db has stopped", () => cluster.containers().length === 0);
    expect(await skep("volume rm data")).toMatchObject(failure("w2: remove data: the node is not responding"));
    expect(listed(row())).toMatchObject({ home: "", stale: [idOf("w2")] });
    await skep("node rm w2");
    expect(await skep("volume rm data")).toMatchObject({ exit: 0 });
    expect(row()).toBeUndefined();
  });

  test("refuses a volume that a slot's or a node's template names", async () => {
    const { skep } = await withDatabase();
    await skep("service create --name etcd --replicas 2 --mount src=e{{.Task.Slot}},dst=/d db");
    await skep("service create --name agent --mode global --mount src=a-{{.Node.Hostname}},dst=/d db");
    expect(await skep("volume rm e2")).toMatchObject(failure("in use by service etcd"));
    expect(await skep("volume rm a-w3")).toMatchObject(failure("in use by service agent"));
  });

  test("drops only the row of a bind folder", async () => {
    const { skep, put, row, idOf } = await withDatabase();
    await put("/srv/old", { home: idOf("w2") });
    expect(await skep("volume rm /srv/old")).toMatchObject({ exit: 0 });
    expect(row("/srv/old")).toBeUndefined();
  });
});

describe("prune", () => {
  test("lists the copies, and removes nothing without a yes", async () => {
    const { skep, namesOn } = await withCopies();
    expect((await skep("volume prune")).out).toMatchInlineSnapshot(`
      "WARNING! This will permanently delete these volume copies:
      VOLUME NAME            NODE      STATE        SIZE      LAST WRITE
      data                   w2        stale        N/A       
      data.skep-aside-1      w2        set aside    N/A       
      data.skep-staging-m1   w3        unfinished   N/A       
      Are you sure you want to continue? [y/N] "
    `);
    expect(namesOn("w2")).toHaveLength(2);
  });

  test("takes only older copies, even of a volume that no service names", async () => {
    const { cluster, skep, row } = await withCopies();
    await skep("service rm db");
    await cluster.eventually("db has stopped", () => cluster.containers().length === 0);
    expect(await skep("volume prune", { stdin: "y" })).toMatchObject({ exit: 0, err: "" });
    expect(linesOf(await skep(states))).toEqual(["cache@w3:local", "data@w1:home"]);
    expect(listed(row()).stale).toEqual([]);
    await skep("volume prune -af --filter label=team");
    expect(linesOf(await skep(states))).toEqual(["data@w1:home"]);
    await skep("volume prune -af");
    expect([(await skep(states)).out, row()]).toEqual(["", undefined]);
  });

  test("keeps the older copies while the home is down, or after a forget", async () => {
    const { skep, down, namesOn } = await withCopies();
    await down("w1");
    expect((await skep("volume prune -af")).err).toContain(
      "data on w2 was not removed: its home node w1 is not responding",
    );
    await skep("volume forget -y data");
    expect((await skep("volume prune -af")).err).toContain("data on w2 was not removed: the volume has no home node");
    expect(namesOn("w2")).toHaveLength(2);
  });
});

describe("forget", () => {
  test("refuses while the home is Ready, before it asks", async () => {
    const { skep } = await withDatabase();
    expect(await skep("volume forget data")).toMatchObject({ ...failure("is on w1, which is Ready"), out: "" });
    expect(await skep("volume forget other")).toMatchObject(failure("volume other has no home"));
  });

  test("asks, and then lists the old home as stale", async () => {
    const { skep, down, row, idOf } = await withDatabase();
    await down("w1");
    const declined = await skep("volume forget data");
    expect(declined).toMatchObject(
      failure("data remains assigned to its node. Use --yes to skip the confirmation prompt."),
    );
    expect(declined.out).toContain(
      "abandons the data of data on w1 (down). The next task of db will start with an empty volume.",
    );
    expect(row()?.home).toBe(idOf("w1"));
    expect(await skep("volume forget data", { stdin: "y" })).toMatchObject({ exit: 0 });
    expect(listed(row())).toMatchObject({ home: "", stale: [idOf("w1")] });
    expect(await skep("volume forget data")).toEqual({ exit: 0, out: "data\n", err: "" });
  });
});

test("stack rm --volumes drops the rows of the removed volumes", async () => {
  const { skep, put, row, cluster } = await withDatabase();
  const file = "services: {db: {image: db, volumes: [data:/d]}}\nvolumes: {data: {}}";
  await skep("stack deploy --resolve-image=never shop", { files: { "compose.yaml": file } });
  await put("shop_data", { home: cluster.tasks("shop_db")[0]?.nodeId ?? "" });
  expect((await skep("stack rm --volumes shop")).out).toContain("Removing volume shop_data");
  expect([row("shop_data"), row()?.id]).toEqual([undefined, "data"]);
});

test("stack rm --volumes keeps the data of another service that has no task now", async () => {
  const { skep, row, namesOn } = await withDatabase();
  const file = "services: {db: {image: db, volumes: [data:/d]}}\nvolumes: {data: {}}";
  await skep("stack deploy --resolve-image=never shop", { files: { "compose.yaml": file } });
  await skep("service create --name other --replicas 0 --mount src=shop_data,dst=/d db");
  const home = row("shop_data")?.hostname ?? "";
  const { err } = await skep("stack rm --volumes shop");
  expect(namesOn(home)).toContain("shop_data");
  expect(err).toContain("cannot remove the volumes of stack shop: shop_data is in use by service other");
});

describe("against a fake daemon", () => {
  const run = async (line: string, reply: ReturnType<typeof answer>) => {
    const asked: string[] = [];
    const io = fakeIo({ transport: async (_, { path }) => (asked.push(path), reply) });
    return { exit: await runCli(line.split(" "), io), out: io.out(), err: io.err(), asked };
  };

  test("ls shows a lower bound of the size, and a move", async () => {
    const [Node, To] = ["h1", "h2"].map((Hostname) => ({ ID: Hostname, Hostname, State: "ready" }));
    const Usage = { Size: 1_234_567_890, Files: 9, LastWrite: "2026-11-20T11:58:00Z", Partial: true };
    const copy = {
      Name: "data",
      Node,
      Role: "home",
      Presence: "present",
      Driver: "local",
      Containers: ["db.1.x"],
      Usage,
    };
    const Copies = [copy, { ...copy, Name: "data.skep-staging-m", Node: To, Role: "staging" }];
    const Volumes = [{ Name: "data", Home: Node, Services: ["db"], Problems: [], Move: { To }, Copies }];
    expect((await run("volume ls", answer(200, { Volumes, Warnings: [] }))).out).toMatchInlineSnapshot(`
      "DRIVER    VOLUME NAME   NODE      STATE          SIZE      LAST WRITE      USED BY   ERROR
      local     data          h1        moving to h2   >1.23GB   2 minutes ago   db        
      "
    `);
  });

  test("ls -q makes no node measure", async () => {
    const { asked } = await run("volume ls -q", answer(200, { Volumes: [], Warnings: [] }));
    expect(asked.at(-1)).not.toContain("size=true");
  });

  test.each(["ls", "inspect a", "rm a", "prune", "forget a"])("%s explains an unknown route", async (verb) => {
    const old = answer(404, { message: "page not found" });
    expect(await run(`volume ${verb}`, old)).toMatchObject(failure("needs a newer Skep"));
  });
});

test.each([
  [0, "0B"],
  [999, "999B"],
  [1_000, "1kB"],
  [999_999, "1MB"],
  [41_270_000, "41.3MB"],
])("%i bytes are %s", (bytes, text) => {
  expect(humanSize(bytes)).toBe(text);
});
