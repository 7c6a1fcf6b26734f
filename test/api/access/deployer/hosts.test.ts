// A deployer's service reaches no host without a grant.

import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { Node } from "../../../../src/gen/skep/v1/objects.ts";
import { ServiceSpec } from "../../../../src/gen/skep/v1/specs.ts";
import { decidedFields } from "../../../../src/model/access/confinement/needs.ts";
import { revisionOf } from "../../../../src/store/index.ts";
import { workerId } from "../../fixture.ts";
import { accepted, inStack, privileged, refused, service, twoStacks, volume } from "./swarm.ts";

const app = (container: object, task: object = {}, rest: object = {}) => service("shop_app", container, task, rest);
const mount = (fields: object) => app({ Mounts: [{ Target: "/m", ...fields }] });
const bind = (Source: string, fields: object = {}) => mount({ Type: "bind", Source, ...fields });
const tmpfs = (...Options: readonly string[][]) => mount({ Type: "tmpfs", TmpfsOptions: { Options } });
const host = (HostAccess: object) => app({ HostAccess });
const labelled = (labels: object, container: object = {}) =>
  app(container, {}, { Labels: { ...inStack("shop"), ...labels } });
const port = (PublishedPort: number, PublishMode = "ingress") =>
  app({}, {}, { EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort, PublishMode }] } });
const ulimit = (Name: string, Soft: number, Hard: number) => app({ Ulimits: [{ Name, Soft, Hard }] });
const logTag = (tag: string, Name = "") => app({}, { LogDriver: { Name, Options: { tag } } });
const rootOfHost = { DriverConfig: { Options: { type: "none", o: "bind", device: "/" } } };
const dockerSocket = { Mounts: [{ Type: "bind", Source: "/var/run/docker.sock", Target: "/var/run/docker.sock" }] };
const scaledByQuery = {
  "skep.autoscale.max": "2",
  "skep.autoscale.query": "up",
  "skep.autoscale.target": "1",
  "skep.autoscale.prometheus": "http://prometheus.test",
};

describe("a service", () => {
  test.each<[string, object]>([
    ["bind=/srv/shop", bind("/srv/shop")],
    ["bind=/srv/shop", bind("/srv/shop/")],
    ["bind=/srv/shop:ro", bind("/srv/shop", { ReadOnly: true })],
    ["bind=/srv/shop", bind("/srv/shop", { ReadOnly: true, BindOptions: { ReadOnlyNonRecursive: true } })],
    ["bind=/srv/shop", bind("/srv/shop", { ReadOnly: true, BindOptions: { Propagation: "rslave" } })],
    ["bind=*", bind("/srv/shop/../../etc")],
    ["bind=*", bind("/srv/{{.Service.Name}}")],
    ["bind=*", mount({ Type: "npipe", Source: "pipe" })],
    ["socket=admin", app(dockerSocket)],
    ["socket=admin", bind("/run/docker.sock", { ReadOnly: true })],
    ["socket=admin", labelled({ "skep.socket": "admin" }, dockerSocket)],
    ["socket=viewer", labelled({ "skep.socket": "viewer" }, dockerSocket)],
    ["socket=deployer", labelled({ "skep.socket": "deployer" })],
    ["volume-options", app(volume("shop_data", rootOfHost))],
    ["volume-options", app(volume("", rootOfHost))],
    ["volume-options", app(volume("shop_data", { DriverConfig: { Name: "plugin" } }))],
    ["volume-options", app(volume("shop_{{if .Task.Slot}}a{{end}}"))],
    ["volume-options", tmpfs(["bind"])],
    ["volume-options", tmpfs(["size", "1m,dev"])],
    ["host-network", app({}, { Networks: [{ Target: "host" }] })],
    ["network=bridge", app({}, { Networks: [{ Target: "bridge" }] })],
    ["network-options", app({}, { Networks: [{ Target: "shop_net", DriverOpts: { a: "b" } }] })],
    ["port=22", port(22)],
    ["port=2377", port(2377, "host")],
    ["port=4789", port(4789)],
    ["port=4790", port(4790)],
    ["devices", host({ Devices: [{ PathOnHost: "/dev/sda" }] })],
    ["devices", host({ DeviceCgroupRules: ["b *:* rwm"] })],
    ["devices", host({ DeviceRequests: [{ Driver: "cdi", Capabilities: [["gpu"]] }] })],
    ["gpus", host({ DeviceRequests: [{ Count: -1, Capabilities: [["gpu"]] }] })],
    [
      "gpus",
      app(
        {},
        { Resources: { Reservations: { GenericResources: [{ DiscreteResourceSpec: { Kind: "GPU", Value: 1 } }] } } },
      ),
    ],
    ["cap-add=SYS_ADMIN", app({ CapabilityAdd: ["cap_sys_admin"] })],
    ["cap-add=SYS_NICE", ulimit("rtprio", 0, 99)],
    ["cap-add=SYS_NICE", ulimit("RTPRIO", -1, -1)],
    ["cap-add=SYS_NICE", ulimit("nice", 40, 40)],
    ["cap-add=IPC_LOCK", ulimit("memlock", -1, -1)],
    ["cap-add=ALL", app({ CapabilityAdd: ["all"] })],
    ["privileged", app(privileged)],
    ["privileged", host({ SecurityOpt: ["systempaths=unconfined"] })],
    ["privileged", host({ PidMode: "host" })],
    ["privileged", host({ IpcMode: "host" })],
    ["privileged", app({ Privileges: { Seccomp: { Mode: "unconfined" } } })],
    ["privileged", app({ Privileges: { AppArmor: { Mode: "disabled" } } })],
    ["privileged", app({ Privileges: { SELinuxContext: { Type: "spc_t" } } })],
    ["privileged", app({ Privileges: { CredentialSpec: { File: "a.json" } } })],
    ["privileged", app({ Sysctls: { "kernel.core_pattern": "a" } })],
    ["privileged", app({ Sysctls: { "net./../kernel.core_pattern": "a" } })],
    ["privileged", app({ OomScoreAdj: -1000 })],
    ["log-driver=syslog", app({}, { LogDriver: { Name: "syslog" } })],
    ["prometheus=http://prometheus.test", labelled(scaledByQuery)],
  ])("needs the grant %s, case %#", async (grant, spec) => {
    const { store, ci, deployer } = await twoStacks();
    const unlimited = await deployer([]);
    const granted = await deployer(["shop"], grant);
    for (const client of [ci, unlimited]) {
      const refusal = { status: 403, message: expect.stringMatching(/^permission denied: .* needs the grant /) };
      const answer = await client("POST /services/create", spec);
      expect(answer).toMatchObject(refusal);
      expect(answer.message.split("; ").map((part) => part.split(" ").at(-1))).toContain(grant);
      expect(await client("POST /skep/v1/services/plan", { Spec: spec })).toMatchObject(refusal);
      expect(await client("POST /skep/v1/stacks/plan", { Services: [{ Spec: spec }] })).toMatchObject(refusal);
    }
    expect(store.table("service").size).toBe(2);
    expect(await granted("POST /services/create", spec)).toMatchObject(accepted);
  });

  test.each<[string, object]>([
    ["com.docker.swarm.task.id", app({ Labels: { "com.docker.swarm.task.id": "a" } })],
    ["skep.cluster.id", app({ Labels: { "skep.cluster.id": "a" } })],
    ["skep.stand-in", labelled({ "skep.stand-in": "a" })],
    ["skep.move", app(volume("shop_data", { Labels: { "skep.move": "a" } }))],
    ["a container label of the stack blog", app({ Labels: inStack("blog") })],
    ["a volume label of the stack blog", app(volume("shop_data", { Labels: inStack("blog") }))],
    ["syslog-address without a log driver", app({}, { LogDriver: { Options: { "syslog-address": "a" } } })],
    ...[
      "{{.Config}}",
      "{{json .}}",
      "{{.Name}}{{.}}",
      '{{index .Config "splunk-token"}}',
      "{{.Name | print .}}",
    ].flatMap((tag): [string, object][] =>
      ["", "json-file"].map((name) => ["in the log option tag", logTag(tag, name)]),
    ),
    ...[`sha256:${"ab".repeat(32)}`, "sha256:a", "0123456789ab"].map((Image): [string, object] => [
      "instead of a name with a tag,",
      app({ Image }),
    ]),
    ["instead of a name with a tag,", mount({ Type: "image", Source: "ab" })],
  ])("needs an admin for %s", async (what, spec) => {
    const { ci } = await twoStacks();
    expect(await ci("POST /services/create", spec)).toMatchObject(refused(`${what} needs the role admin`));
  });

  test.each<[object]>([
    [app({ CapabilityDrop: ["ALL"], CapabilityAdd: ["CAP_NET_BIND_SERVICE", "chown"] })],
    [app({ Privileges: { NoNewPrivileges: true, Seccomp: { Mode: "default" } } })],
    [app({ Sysctls: { "net.core.somaxconn": "1024" }, OomScoreAdj: 500, Labels: inStack("shop") })],
    [host({ SecurityOpt: ["no-new-privileges"], IpcMode: "private" })],
    [app(volume("{{.Service.Name}}-{{.Task.Slot}}", { Labels: inStack("shop"), DriverConfig: { Name: "local" } }))],
    [app(volume(""))],
    [tmpfs(["noexec"], ["size", "64m"])],
    [port(443)],
    [ulimit("nofile", 65_536, 65_536)],
    [ulimit("rtprio", 0, 0)],
    [logTag('{{.ImageName}}/{{ .Name }}/{{index .ContainerLabels "com.docker.swarm.service.name"}}')],
    [app({ Image: "cafe:latest" })],
    [app({ Image: `web@sha256:${"ab".repeat(32)}` })],
    [port(8080, "host")],
    [app({}, { LogDriver: { Options: { "max-size": "1m" } }, Networks: [{ Target: "none" }] })],
  ])("needs no grant for ordinary settings, case %#", async (spec) => {
    const { ci } = await twoStacks();
    expect(await ci("POST /services/create", spec)).toMatchObject(accepted);
  });

  test.each<[object, string]>([
    [bind("/srv/shop/link"), "bind=/srv/shop/link"],
    [bind("/srv/shopping"), "bind=/srv/shopping"],
    [bind("/srv/static"), "bind=/srv/static"],
    [bind("/srv/shop", { BindOptions: { Propagation: "rshared" } }), "privileged"],
  ])("gets no more than the path of a bind grant, case %#", async (spec, grant) => {
    const client = await (await twoStacks()).deployer(["shop"], "bind=/srv/shop", "bind=/srv/static:ro");
    expect(await client("POST /services/create", spec)).toMatchObject(refused(`needs the grant ${grant}`));
  });

  test("gains nothing in an update, and the refusal shows no option's value", async () => {
    const { ci, update } = await twoStacks();
    const options = { DriverConfig: { Options: { o: "password=hunter2" } } };
    const answer = await update(ci, service("shop_web", volume("shop_data", options)));
    expect(answer).toMatchObject(refused("needs the grant volume-options"));
    expect(answer.message).not.toContain("hunter2");
  });
});

test.each([
  ["registry.test/b", "spec", "stored"],
  ["other.test/a", "spec", ""],
  ["other.test/a", "previous-spec", ""],
])("an update to %s with the login of the %s has the login %j", async (Image, from, expected) => {
  const { ci, control, store, update } = await twoStacks();
  const container = { image: "registry.test/a", registryAuth: "stored" };
  const annotations = { name: "shop_app", labels: inStack("shop") };
  const spec = ServiceSpec.fromPartial({ annotations, task: { container }, mode: { $case: "replicated", value: {} } });
  const id = await control.services.create("request", spec);
  await update(ci, app({ Image: "registry.test/c" }));
  expect(await update(ci, app({ Image }), `&registryAuthFrom=${from}`)).toMatchObject(accepted);
  expect(revisionOf(store, id, 3).spec.task?.container?.registryAuth).toBe(expected);
});

describe("a network", () => {
  test.each<[object, string]>([
    [{ Driver: "macvlan", Scope: "swarm", Options: { parent: "eth0" } }, "needs the grant network-options"],
    [{ Driver: "bridge", Scope: "swarm" }, "needs the grant network-options"],
    [{ IPAM: { Config: [{ Subnet: "192.168.1.0/24" }] } }, "a custom subnet needs the grant network-options"],
    [{ Options: { "com.docker.network.driver.overlay.vxlanid_list": "5" } }, "needs the grant network-options"],
    [{ Labels: { ...inStack("shop"), "skep.network": "a" } }, "needs the role admin"],
    [{ Driver: "bridge" }, "creating a local network needs the role admin"],
    [{ Driver: "plugin" }, "creating a local network needs the role admin"],
    [{ ConfigOnly: true }, "creating a local network needs the role admin"],
  ])("reaches no host, case %#", async (fields, text) => {
    const { ci, writer, store, engineChanges } = await twoStacks();
    const plugins: readonly { type: string; name: string }[] = ["macvlan", "bridge"].map((name) => ({
      type: "Network",
      name,
    }));
    await writer.update((tx) => {
      for (const row of store.table("node").all())
        tx.put("node", Node.fromPartial({ ...row, description: { ...row.description, engine: { plugins } } }));
    });
    const body = { Name: "shop_lan", Driver: "overlay", Labels: inStack("shop"), ...fields };
    expect(await ci("POST /networks/create", body)).toMatchObject(refused(text));
    expect(engineChanges).toEqual([]);
  });

  test("for published ports is the admins'", async () => {
    const client = await (await twoStacks()).deployer([], "network-options");
    expect(await client("DELETE /networks/ingress")).toMatchObject(refused("the ingress network needs the role admin"));
  });
});

describe("a volume that a node has already", () => {
  test.each([
    [{ options: { type: "none", o: "bind", device: "/" } }, "with a driver or driver options on h2"],
    [{ driver: "plugin" }, "with a driver or driver options on h2"],
    [{ labels: inStack("blog") }, "of the stack [hidden by role]"],
    [{ containers: [{ name: "portainer", isRunning: true, hasEnded: false }] }, "of the container portainer on h2"],
  ])("needs a grant, case %#", async (copy, text) => {
    const { ci, deployer, addCopy } = await twoStacks();
    addCopy({ name: "shop_data1", ...copy });
    const refusal = refused(`the volume shop_data1 ${text} needs the grant volume=shop_data1`);
    for (const name of ["shop_data1", "shop_data{{.Task.Slot}}"])
      expect(await ci("POST /services/create", app(volume(name)))).toMatchObject(refusal);
    const granted = await deployer(["shop"], "volume=shop_data1");
    expect(await granted("POST /services/create", app(volume("shop_data1")))).toMatchObject(accepted);
  });

  test("keeps a deployer from changing the service to which an admin gave it", async () => {
    const { ci, create, update, addCopy, shop } = await twoStacks();
    addCopy({ name: "shop_root", options: { device: "/" } });
    await create("service", app({ ...volume("shop_root"), ...shop.uses.config }));
    const rotation = await ci("POST /skep/v1/configs/shop_conf/rotate", { Data: btoa("b") });
    expect(rotation).toMatchObject(refused("volume=shop_root"));
    expect(await update(ci, app({ ...volume("shop_root"), Args: ["sh"] }))).toMatchObject(refused("volume=shop_root"));
  });

  test.each(["away", "silent", "failed", "old"] as const)(
    "is not assumed harmless on a node that is %s",
    async (kind) => {
      const { admin, ci, worker, store } = await twoStacks();
      worker.unanswered = { kind, message: "no answer" };
      const request = () => ci("POST /services/create", app(volume("shop_data")));
      expect(await request()).toMatchObject({
        status: 503,
        message: expect.stringContaining("h2 did not list its volumes"),
      });
      const version = store.table("node").get(workerId)?.meta?.version;
      await admin(`POST /nodes/h2/update?version=${version}`, { Role: "worker", Availability: "drain" });
      expect(await request()).toMatchObject(accepted);
    },
  );
});

describe("each new thing needs a decision", () => {
  const proto = readFileSync(new URL("../../../../proto/skep/v1/specs.proto", import.meta.url), "utf8");
  const fieldsOf = (message: string): readonly string[] => {
    const body = new RegExp(`^message ${message} \\{\\n(.*?)^\\}`, "ms").exec(proto)?.[1] ?? "";
    const names = [...body.matchAll(/^ {2}(?:oneof (\w+) \{|[^/\s].* (\w+) = \d+;)/gm)].map(([, a, b]) => a ?? b ?? "");
    return names.map((name) => name.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase()));
  };

  test.each(Object.entries(decidedFields))("a field of %s", (message, decisions) => {
    expect(Object.keys(decisions).sort()).toEqual(fieldsOf(message).toSorted());
  });
});
