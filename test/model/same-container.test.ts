// Specs that two clients write differently, and ports that share a number.
import { describe, expect, test } from "vitest";
import { changedPorts } from "../../src/cli/commands/service/update-ports.ts";
import { decodeService, parseJson, Reader } from "../../src/docker/index.ts";
import { Network, Task, TaskState } from "../../src/gen/skep/v1/objects.ts";
import { isDirty, validateService } from "../../src/model/index.ts";

function specOf({ container = {}, task = {}, Ports = [] as object[] }) {
  const json = {
    Name: "web",
    TaskTemplate: { ContainerSpec: { Image: "a", ...container }, ...task },
    EndpointSpec: { Ports },
  };
  return decodeService(Reader.of(parseJson(JSON.stringify(json)), "spec"));
}

type Parts = Parameters<typeof specOf>[0];

const replaces = (taskSpec: Parts, current: Parts, state: TaskState = TaskState.RUNNING): boolean =>
  isDirty({
    task: Task.fromPartial({ revision: 1, desiredState: TaskState.RUNNING, status: { state } }),
    taskSpec: specOf(taskSpec),
    current: specOf(current),
    revision: 2,
    node: undefined,
    network: (driver) => Network.fromPartial({ driver }),
  });

const bind = (Target: string, BindOptions?: object) => ({ Type: "bind", Source: "/srv", Target, BindOptions });
const mounts = (...Mounts: object[]) => ({ container: { Mounts } });
const joins = (Target: string, ...Aliases: string[]) => ({ task: { Networks: [{ Target, Aliases }] } });
const restarts = (RestartPolicy: object) => ({ task: { RestartPolicy } });
const port = (more: object = {}) => ({ PublishedPort: 53, TargetPort: 53, ...more });
const creating = mounts(bind("/a", { CreateMountpoint: true }));

describe("in both directions", () => {
  test.each<[string, Parts, Parts, boolean]>([
    ["creating the source of a bind mount", mounts(bind("/a")), creating, false],
    ["another option of a bind mount", mounts(bind("/a")), mounts(bind("/a", { Propagation: "shared" })), true],
    ["the consistency of a mount", mounts(bind("/a")), mounts({ ...bind("/a"), Consistency: "cached" }), false],
    ["the full name of the image", {}, { container: { Image: "docker.io/library/a" } }, false],
    ["another registry", {}, { container: { Image: "registry.test/a" } }, true],
    ["the order of mounts", mounts(bind("/a"), bind("/b")), mounts(bind("/b"), bind("/a")), false],
    ["an alias in an overlay network", joins("overlay", "web"), joins("overlay", "web", "shop"), false],
    ["an alias in a node-local network", joins("macvlan", "web"), joins("macvlan", "web", "shop"), true],
    ["another network", joins("overlay"), joins("macvlan"), true],
    ["the default restart policy, written out", {}, restarts({ Condition: "any", Delay: 5e9 }), false],
    ["another restart policy", {}, restarts({ Condition: "on-failure" }), true],
    [
      "the order of ports",
      { Ports: [port(), port({ Protocol: "udp" })] },
      { Ports: [port({ Protocol: "udp" }), port()] },
      false,
    ],
    [
      "the address of a host port",
      { Ports: [port({ PublishMode: "host" })] },
      { Ports: [port({ PublishMode: "host", HostIP: "127.0.0.1" })] },
      true,
    ],
  ])("%s", (_, one, other, isReplaced) => {
    expect([replaces(one, other), replaces(other, one)]).toEqual([isReplaced, isReplaced]);
  });
});

test("the address of an ingress port replaces a task only if it admits new clients", () => {
  const everywhere = { Ports: [port()] };
  const local = { Ports: [port({ HostIP: "127.0.0.1" })] };
  expect([replaces(everywhere, local), replaces(local, everywhere)]).toEqual([false, true]);
});

test.each([
  [TaskState.PREPARING, true],
  [TaskState.REJECTED, true],
  [TaskState.COMPLETE, false],
])("creating the source replaces only a task without a container: state %i", (state, isReplaced) => {
  expect(replaces(mounts(bind("/a")), creating, state)).toBe(isReplaced);
});

describe("one number on several addresses", () => {
  const first = port({ HostIP: "10.0.0.1" });
  const second = port({ HostIP: "10.0.0.2" });
  const onHost = (HostIP: string, TargetPort = 53) => port({ PublishMode: "host", HostIP, TargetPort });

  test.each([[[first, second]], [[onHost("0.0.0.0"), onHost("::")]], [[onHost("10.0.0.1"), onHost("10.0.0.2", 54)]]])(
    "accepts %j",
    (Ports) => {
      expect(() => validateService(specOf({ Ports }))).not.toThrow();
    },
  );

  test.each([
    [[first, first]],
    [[first, port()]],
    [[first, port({ HostIP: "0.0.0.0" })]],
    [[first, { ...second, TargetPort: 54 }]],
    [[first, onHost("10.0.0.2")]],
    [[onHost("::1"), onHost("::")]],
  ])("refuses %j", (Ports) => {
    expect(() => validateService(specOf({ Ports }))).toThrow("duplicate published ports provided");
  });

  test("--publish-add of another port keeps both addresses", () => {
    const added = { PublishedPort: 80, TargetPort: 80 };
    expect(changedPorts([first, second], [added], [])).toEqual([first, second, added]);
  });
});
