import { expect, test, vi } from "vitest";
import { silentLog } from "../../../src/base/index.js";
import type { SyncedDirectories } from "../../../src/worker/project-files/storage.js";
import { syncStatesOf } from "../../../src/worker/volumes/transfer/sync-state.js";

test("a backup logs the path whose state does not fit, and still records the smaller ones", async () => {
  const exportState = async (path: string) => "x".repeat(path === "/small" ? 10 : 40_000);
  const syncedDirectories = { exportState } as unknown as SyncedDirectories;
  const warn = vi.fn();
  const modules = { syncedDirectories, log: { ...silentLog, warn } };
  expect(Object.keys(await syncStatesOf(["/a", "/b", "/small"], modules))).toEqual(["/a", "/small"]);
  expect(warn.mock.calls.map(([, { path }]) => path)).toEqual(["/b"]);
});
