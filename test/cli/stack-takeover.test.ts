// `skep stack deploy` over running services: what it refuses, what it keeps, and what it says.
import { describe, expect, test } from "vitest";
import { SimCluster } from "../simulator/cluster/index.ts";
import { commandLineOf } from "./support/cluster.ts";

async function start() {
  const cluster = await SimCluster.start({ hosts: 2 });
  const skep = commandLineOf(cluster);
  const stack = (line: string, file: string, others: Record<string, string> = {}) =>
    skep(`stack ${line} --resolve-image=never shop`, { files: { "compose.yaml": file, ...others } });
  const containers = () => cluster.running("shop_web").map(({ containerId }) => containerId);
  return { cluster, skep, stack, containers };
}

const web = (keys: string): string => `services:\n  web: {image: a, ${keys}}\n`;
const nowhere = "placement: {constraints: [node.labels.disk==ssd]}";

describe("a replacement that no node can take", () => {
  test.each([
    ["an allowance", web(""), web("devices: ['/dev/null:/dev/thing']"), "", "--allow devices"],
    ["a constraint", web(""), web(`deploy: {${nowhere}}`), "", "--label-add disk=ssd"],
    ["memory", web(""), web("mem_reservation: 900g"), "", "no node can run 1 new task of shop_web"],
    [
      "one of two",
      web("scale: 2"),
      web("tty: true, deploy: {replicas: 2, placement: {max_replicas_per_node: 1, constraints: [node.hostname==w1]}}"),
      "",
      "1 new task",
    ],
    ["a global service", web("deploy: {mode: global}"), web("privileged: true, deploy: {mode: global}"), "", "--allow"],
    ["no node left", web("deploy: {mode: global}"), web(`deploy: {mode: global, ${nowhere}}`), "", "all of its tasks"],
    [
      "a running job",
      web("deploy: {mode: replicated-job}"),
      web(`deploy: {mode: replicated-job, ${nowhere}}`),
      "",
      "would stop",
    ],
    ["a job", web(""), web(`deploy: {mode: replicated-job, ${nowhere}}`), "", "would remove shop_web"],
    ["a new key", web(""), web("privileged: true").replace("web", "www"), " --prune", "would remove shop_web"],
  ])("%s: the deploy changes nothing, and plan says so", async (_, before, after, flags, reason) => {
    const { cluster, stack } = await start();
    await stack("deploy -d", before);
    await cluster.advance(10_000);
    const { version } = cluster.store;
    const file = `${after}  other: {image: a}\nconfigs: {c: {content: a}}`;
    const { exit, out, err } = await stack(`deploy${flags}`, file);
    // The only write records the failure for a later rollback.
    expect([exit, out, cluster.store.version]).toEqual([1, "", version + 1]);
    // The release of a running job has no result yet, and stays open.
    expect([...cluster.store.table("release").all()]).toMatchObject(
      before.includes("replicated-job")
        ? [{ result: "deploying", precedesRefusal: true, unsent: { version } }]
        : [{ result: "converged" }, { result: "failed", unsent: { version } }],
    );
    expect(err).toMatch(/^compose.yaml:2: services.w\w+: .*--force/s);
    expect(err).toContain(reason);
    expect((await stack(`plan${flags}`, file)).out).toContain(`The deploy would be refused:\n${err}`);
  });

  test("two services that fit only one at a time are not refused, and start-first keeps the old task", async () => {
    const { cluster, stack } = await start();
    const both = (keys: string) => {
      const deploy = "deploy: {placement: {constraints: [node.hostname==w1]}, update_config: {order: start-first}}";
      return `${web(`${deploy}, ${keys}`)}  other: {image: a, ${deploy}, ${keys}}`;
    };
    await stack("deploy", both(""));
    const memory = Number(cluster.node("w1").description?.resources?.memoryBytes);
    expect(await stack("deploy -d", both(`mem_reservation: ${Math.round(memory * 0.6)}`))).toMatchObject({ exit: 0 });
    await cluster.advance(30_000);
    expect(["shop_web", "shop_other"].map((name) => cluster.running(name).length)).toEqual([1, 1]);
    expect((await stack("plan", both(`mem_reservation: ${Math.round(memory * 0.7)}`))).out).toContain("insufficient");
  });

  test("--force stops the task", async () => {
    const { cluster, stack, containers } = await start();
    await stack("deploy", web(""));
    expect(await stack("deploy -d --force", web("privileged: true"))).toMatchObject({ exit: 0 });
    await cluster.advance(20_000);
    expect(containers()).toEqual([]);
  });

  test.each([
    ["start-first", "tty: false", "privileged: true, deploy: {update_config: {order: start-first}}", 1],
    [
      "tasks that already wait",
      "deploy: {replicas: 3, placement: {max_replicas_per_node: 1}}",
      "tty: true, deploy: {replicas: 3, placement: {max_replicas_per_node: 1}}",
      2,
    ],
  ])("%s does not count as a lost task", async (_, before, after, running) => {
    const { cluster, stack, containers } = await start();
    await stack("deploy -d", web(before));
    await cluster.advance(10_000);
    expect(await stack("deploy -d", web(after))).toMatchObject({ exit: 0 });
    await cluster.advance(30_000);
    expect(containers()).toHaveLength(running);
  });
});

describe("over a stack of the stock CLI", () => {
  // The first file spells out what the stock CLI makes of the second file. The stock CLI sets no label.
  test.each<[string, string, Record<string, string>, RegExp]>([
    [
      `environment: ['PASSWORD="s3cret"', 'TOKEN=s3cret # prod', SAME=1, EDITED=1]`,
      "env_file: app.env",
      { "app.env": 'PASSWORD="s3cret"\nTOKEN=s3cret # prod\nSAME=1\nEDITED=2' },
      /shop_web \(variable PASSWORD, variable TOKEN\), .*format: raw/,
    ],
    [
      "environment: [A=old], user: me",
      "environment: ['A=${A:-old}'], user: '${U:-me}'",
      { ".env": "A=s3cret\nU=you" },
      /\(variable A, user\), .* does not read \.env/,
    ],
    [
      "environment: ['A=$${B:-s3cret}']",
      "environment: ['A=${A:-${B:-s3cret}}']",
      {},
      /\(variable A\), .* does not expand variables nested in a default/,
    ],
    ["environment: [V=1.1]", "environment: {V: 1.10}", {}, /\(variable V\), .* rewrites unquoted numbers/],
    ["command: [serve]", "command: 'serve #fff'", {}, /\(command\), .* drops everything after #/],
    ["tty: false", "restart: no, tmpfs: /t, shm_size: 1m", {}, /\(mount \/t, restart, shm_size\), .* ignores keys/],
    ["ports: ['80:80']", "ports: ['127.0.0.1:80:80']", {}, /\(ports\), .* on all addresses/],
  ])("names the change from %s", async (stock, keys, files, warning) => {
    const { skep, stack } = await start();
    await stack("deploy -d", web(stock));
    expect((await stack("plan", web(keys), files)).err).toBe("");
    await skep("service update -d --label-rm skep.stack.client shop_web");
    const planned = await stack("plan", web(keys), files);
    const deployed = await stack("deploy -d", web(keys), files);
    expect(deployed.err.trimEnd().split("\n")).toEqual([expect.stringMatching(warning)]);
    expect(planned.err).toBe(deployed.err);
    expect(JSON.stringify([planned, deployed])).not.toContain("s3cret");
    expect((await stack("deploy -d", web(keys), files)).err).toBe("");
  });

  test.each(["library/a", "index.docker.io/library/a"])(
    "the image %s gets the stock CLI's short name",
    async (name) => {
      const { skep, stack } = await start();
      await stack("deploy -d", `services: {web: {image: ${name}}}`);
      const { out } = await skep("service inspect -f {{.Spec.TaskTemplate.ContainerSpec.Image}} shop_web");
      expect(out).toBe("a:latest\n");
    },
  );

  test("format: raw keeps the values", async () => {
    const { skep, stack } = await start();
    await stack("deploy -d", web(`environment: ['A="b" # c']`));
    await skep("service update -d --label-rm skep.stack.client shop_web");
    const planned = await stack("plan", web("env_file: [{path: app.env, format: raw}]"), { "app.env": 'A="b" # c' });
    expect(planned).toMatchObject({ err: "", out: expect.stringContaining("Nothing would change") });
  });

  test("container_name, links and restart: always keep the task, in both directions", async () => {
    const { cluster, stack, containers } = await start();
    const stock = web("volumes: [{type: bind, source: /srv, target: /d}]");
    const ours = web("volumes: ['/srv:/d'], container_name: front, restart: always, links: ['web:www']");
    await stack("deploy", ours);
    const before = containers();
    for (const file of [stock, ours]) {
      expect(await stack("deploy", file)).toMatchObject({ exit: 0, out: expect.stringContaining("Updating service") });
      await cluster.advance(20_000);
      expect(containers()).toEqual(before);
    }
  });
});

test("existing networks with other options share one warning", async () => {
  const { stack } = await start();
  const file = (a: string, b: string) => `${web("networks: [a, b, c]")}networks: {a: {${a}}, b: {${b}}, c: }`;
  await stack("deploy -d", file("", ""));
  expect((await stack("plan", file("internal: true", "attachable: true, labels: [x=y]"))).err).toBe(
    "WARNING: compose.yaml:3: networks.a: the network shop_a already exists, so the changed options (internal) are ignored. " +
      "To apply them, rename the network, or run 'skep stack rm shop' and deploy again, which keeps no anonymous volume. The same applies to: shop_b (attachable, labels)\n",
  );
});

describe("config --quiet", () => {
  test.each([
    [web("volumes: [data:/d]"), 1, 'undefined volume "data"'],
    [web("deploy: {placement: {constraints: [ssd]}}"), 1, "compose.yaml:2: services.web: "],
    [web("ports: [80], deploy: {endpoint_mode: dnsrr}"), 1, "can't be used with dnsrr"],
    [web("labels: {skep.drain: soon}"), 1, "the label skep.drain must be a duration"],
    [`${web("")}networks: {default: {ipam: {config: [{subnet: 10.0.0.0/30}]}}}`, 1, "networks.default: "],
    [`${web("secrets: [s], cpuset: '1'")}secrets: {s: {content: a}}`, 0, "WARNING: "],
  ])("%s exits with %i", async (file, exit, text) => {
    const { skep } = await start();
    const files = { "compose.yaml": file };
    expect(await skep("stack config -q", { files })).toEqual({ exit, out: "", err: expect.stringContaining(text) });
    expect(await skep("stack config", { files })).toMatchObject({ exit: 0, err: expect.stringContaining(text) });
  });
});
