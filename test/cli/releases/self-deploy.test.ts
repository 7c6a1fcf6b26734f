// A deploy that runs in a container of its own project, as an updater does. https://github.com/moghtech/komodo/issues/888
import { expect, test } from "vitest";
import { answer } from "../support/io.ts";
import { digestOf } from "../support/project-swarm.ts";
import { crash, startShop } from "./support.ts";

const healthy = "healthcheck: {test: 'true', interval: 5s}";
const services = (tag: string, fault = "") => [
  `agent: {image: ${tag}, ${healthy}}`,
  `db: {image: ${tag}, ${healthy}, ${fault}}`,
  `web: {image: ${tag}, depends_on: {agent: {condition: service_healthy}, db: {condition: service_healthy}}}`,
];

/** Runs a command that dies with the container of `agent`, whose hostname it has or lacks. */
async function deployFromAgent(line: string, file: readonly string[], hasHostname = true) {
  const shop = await startShop();
  const { cluster } = shop;
  await shop.release(services("a"));
  const { taskId } = cluster.running("shop_agent")[0] ?? expect.unreachable();
  const containerId = cluster.store.table("task").get(taskId)?.status?.container?.containerId ?? "";
  shop.env["HOSTNAME"] = hasHostname ? containerId.slice(0, 12) : "updater";
  await shop.begin(line, file, async (address, request) => {
    if (request.path.includes("/distribution/")) return answer(200, { Descriptor: { digest: digestOf(1) } });
    return shop.image("agent") === "a" ? shop.direct(address, request) : new Promise(() => {});
  });
  await shop.pass(120_000);
  const problems = async () => (await shop.skep("service explain shop_web")).out.replace(/\s+/g, " ");
  return { ...shop, problems, images: () => ["agent", "db", "web"].map((key) => shop.image(key)?.replace(/@.*/, "")) };
}

const stackDeploy = "stack deploy --resolve-image=never";

test.each([`${stackDeploy} shop`, `${stackDeploy} -d shop`, "compose -p shop up -d -y"])(
  "%s replaces its own container last",
  async (line) => {
    const { images, history, problems } = await deployFromAgent(line, services("b"));
    expect(images()).toEqual(["b", "b", "b"]);
    expect((await history())[0]).toBe("2 *|converged|agent, db, web");
    expect(await problems()).not.toContain("interrupted");
  },
);

test("it lives to undo a failure of another service", async () => {
  const line = `${stackDeploy} --rollback-on-failure shop`;
  const { images, history } = await deployFromAgent(line, services("b", crash));
  expect([images(), (await history())[0]]).toEqual([["a", "a", "a"], "3 *|converged|db"]);
});

test("a deploy that dies halfway is a problem until the next one", async () => {
  const { images, release, problems } = await deployFromAgent(`${stackDeploy} shop`, services("b"), false);
  expect(images()).toEqual(["b", "a", "a"]);
  expect(await problems()).toContain("The deploy of shop was interrupted before it updated shop_db, shop_web");
  await release(services("b"));
  expect(await problems()).not.toContain("interrupted");
});
