// What a cluster in memory needs for sent files: the manager's blobs, the node's copies, and Git on the deploying machine.
// Each sent path has one file, whose text is `version N`. test/worker/project-files tests the real copies.

import { createHash } from "node:crypto";
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";
import { readAll, singleChunk } from "../../../src/base/index.ts";
import type { Io } from "../../../src/cli/index.ts";
import type { ManagerFiles } from "../../../src/manager/index.ts";
import { holdsOneFile, isWithin } from "../../../src/model/index.ts";
import type { WorkerHost } from "../../../src/worker/index.ts";
import type { SimCluster } from "../../simulator/cluster/index.ts";

const unused = () => {
  throw new Error("not in this test");
};

export class SentFiles {
  /** The error of each sync. */
  failure = "";
  /** A planted bug. */
  syncsOnlyAtStart = false;
  readonly #blobs = new Map<string, Buffer>();
  /** By the path of a synced file that no task has written since. */
  readonly #synced = new Map<string, string>();
  readonly #roots = new Set<string>();
  /** The host's files, with the time of their last change. */
  readonly #files: Map<string, number>;

  constructor(files: Map<string, number>) {
    this.#files = files;
  }

  readonly imageFiles: ManagerFiles["imageFiles"] = {
    askManager: unused,
    blobs: {
      list: async () =>
        new Map([...this.#blobs].map(([digest, { length }]) => [digest, { bytes: length, writtenAtMs: Infinity }])),
      put: async (digest, gzip) => void this.#blobs.set(digest, gunzipSync(await readAll(gzip, 1e6, unused))),
      verify: async (digest) => this.#blobs.has(digest),
      read: (digest) => singleChunk(gzipSync(this.#blobs.get(digest) ?? unused())),
      readText: async (digest) => String(this.#blobs.get(digest)),
      remove: async (digest) => void this.#blobs.delete(digest),
      digestOf: (text) => `sha256:${createHash("sha256").update(text).digest("hex")}`,
      lend: (_digests, use) => use("blobs"),
      adopt: unused,
    },
  };

  modulesFor(cluster: SimCluster): Pick<WorkerHost, "sentCopies" | "syncedDirectories"> {
    return {
      sentCopies: {
        provide: async (id) => {
          const image = cluster.store.table("image").get(id) ?? unused();
          const [, version] = /version (\d+)/.exec(String(this.#blobs.get(image.blobs[1]?.digest ?? ""))) ?? [];
          return `/sent/${version}/${holdsOneFile(image) ? "file" : "folder"}`;
        },
        repair: async () => {},
        otherVersions: async () => [],
        keepOnly: async () => {},
      },
      syncedDirectories: {
        create: async () => {},
        sync: async ({ source, path, onlyIf }) => {
          if (this.failure) throw new Error(this.failure);
          if (onlyIf === "filled" && this.syncsOnlyAtStart) return [];
          const [, , version = "", kind] = source.split("/");
          const file = kind === "file" ? path : `${path}/index`;
          if (onlyIf === (this.#below(path).length > 0 ? "empty" : "filled")) return [];
          this.#roots.add(path);
          if (this.#files.has(file) && !this.#synced.has(file)) return [file];
          if (this.#synced.get(file) !== version) this.#files.set(file, cluster.clock.now());
          this.#synced.set(file, version);
          return [];
        },
      },
    };
  }

  describe(path: string) {
    return this.#roots.has(path)
      ? { isUnchanged: this.#below(path).every((file) => this.#synced.has(file)) }
      : undefined;
  }

  noteWrite(path: string): void {
    this.#synced.delete(path);
  }

  /** The version of the project that a container finds in this directory or file. */
  versionIn(path: string): string | undefined {
    return /^\/sent\/(\d+)/.exec(path)?.[1] ?? this.#synced.get(path) ?? this.#synced.get(`${path}/index`);
  }

  /** Git tracks every file that is not named `local`. */
  readonly git: Io["runProgram"] = async (_, command) => {
    if (!command.includes("ls-files")) return { code: 1, stdout: "", stderr: "" };
    const root = command[command.indexOf("-C") + 1] ?? "";
    const names = readdirSync(root, { recursive: true, encoding: "utf8" });
    const tracked = names.filter((name) => statSync(join(root, name)).isFile() && !name.endsWith("local"));
    return { code: 0, stdout: tracked.map((name) => `100644 0 0\t${name}\0`).join(""), stderr: "" };
  };

  #below(path: string): readonly string[] {
    return [...this.#files.keys()].filter((file) => isWithin(file, path));
  }
}
