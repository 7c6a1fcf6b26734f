import { expect, test } from "vitest";
import { copiesToPrune, copiesToRemove, type SwarmVolume } from "../../../src/docker/index.ts";
import { Volume } from "../../../src/gen/skep/v1/volume.ts";
import { staleOn } from "../../support/copies.ts";

const row = Volume.fromPartial({ id: "data", home: "h1", copies: staleOn("h2") });
const nodeOf = (Hostname: string) => ({ ID: Hostname, Hostname, State: "ready" });
const written = (time: string | undefined) => ({
  Usage: { Size: 1, Files: 1, LastWrite: time && `2026-01-01T${time}Z` },
});

function aVolume(home: object, stale: object, fields: object = {}): SwarmVolume {
  const copy = { Name: "data", Presence: "present", Containers: [] };
  const Copies = [
    { ...copy, Node: nodeOf("h1"), Role: "home", ...home },
    { ...copy, Node: nodeOf("h2"), Role: "stale", ...stale },
  ];
  return { Name: "data", Home: nodeOf("h1"), Services: [], Problems: [], Copies, ...fields } as unknown as SwarmVolume;
}

test.each([
  ["it was written after the copy on the home node", written("10:00:00"), written("11:00:00")],
  ["the copy on the home node is empty", written(undefined), written("11:00:00")],
  ["its home node h1 has no such volume", { Presence: "missing" }, {}],
])("prune keeps a stale copy because %s", (reason, home, stale) => {
  expect(copiesToPrune(aVolume(home, stale), row, false)).toEqual({
    copies: [],
    kept: [`data on h2 was not removed: ${reason}`],
  });
});

test("prune takes a stale copy with the same last write, although a copy may round it", () => {
  const { copies } = copiesToPrune(aVolume(written("10:00:00"), written("10:00:00.900")), row, false);
  expect(copies).toMatchObject([{ Role: "stale" }]);
});

test.each([
  ["a container uses it", { Containers: ["shell"] }, {}, "in use by container shell on h2"],
  ["the volume moves", {}, { Move: { To: nodeOf("h3") } }, "is being moved"],
])("no command removes a copy while %s", (_, stale, fields, text) => {
  const volume = aVolume({}, stale, fields);
  expect(copiesToPrune(volume, row, true).copies).toEqual([]);
  for (const nodeId of ["", "h2"])
    expect(() => copiesToRemove(volume, row, { name: "data", nodeId, force: true })).toThrow(text);
});
