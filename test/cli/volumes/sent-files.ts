// What a cluster in memory needs for sent files: the manager's blobs, the node's copies, and Git on the deploying machine.
// Each sent path has one file, whose text is `version N`. test/worker/project-files tests the real copies.

import { createHash } from "node:crypto";
import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { readAll, singleChunk } from "../../../src/base/index.js";
import type { World } from "../../../src/cli/index.js";
import type { ManagerFiles } from "../../../src/manager/index.js";
import { holdsOneFile, isWithin } from "../../../src/model/index.js";
import type { SimCluster } from "../../../src/sim/cluster/index.js";
import type { WorkerHost } from "../../../src/worker/index.js";

const unused = () => {
  throw new Error("not in this test");
};

export class SentFiles {
  readonly #blobs = new Map<string, Buffer>();
  /** By the path of a laid file that no task has written since. */
  readonly #laid = new Map<string, string>();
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
      read: (digest) => singleChunk(this.#blobs.get(digest) ?? unused()),
      readText: async (digest) => String(this.#blobs.get(digest)),
      remove: async (digest) => void this.#blobs.delete(digest),
      digestOf: (text) => `sha256:${createHash("sha256").update(text).digest("hex")}`,
      lend: unused,
      adopt: unused,
    },
  };

  modulesFor(cluster: SimCluster): Pick<WorkerHost, "sentCopies" | "laidFolders"> {
    return {
      sentCopies: {
        provide: async (id) => {
          const image = cluster.store.table("image").get(id) ?? unused();
          const [, version] = /version (\d+)/.exec(String(this.#blobs.get(image.blobs[1]?.digest ?? ""))) ?? [];
          return `/sent/${version}/${holdsOneFile(image) ? "file" : "folder"}`;
        },
        keepOnly: async () => {},
      },
      laidFolders: {
        lay: async ({ source, path, onlyIfEmpty }) => {
          const [, , version = "", kind] = source.split("/");
          const file = kind === "file" ? path : `${path}/index`;
          if (onlyIfEmpty && this.#below(path).length > 0) return [];
          this.#roots.add(path);
          if (this.#files.has(file) && !this.#laid.has(file)) return [file];
          if (this.#laid.get(file) !== version) this.#files.set(file, cluster.clock.now());
          this.#laid.set(file, version);
          return [];
        },
      },
    };
  }

  describe(path: string) {
    return this.#roots.has(path) ? { isUnchanged: this.#below(path).every((file) => this.#laid.has(file)) } : undefined;
  }

  noteWrite(path: string): void {
    this.#laid.delete(path);
  }

  /** The version of the project that a container finds in this folder or file. */
  versionIn(path: string): string | undefined {
    return /^\/sent\/(\d+)/.exec(path)?.[1] ?? this.#laid.get(path) ?? this.#laid.get(`${path}/index`);
  }

  /** Git tracks each single file, and the `index` of each folder. */
  readonly git: World["runProgram"] = async (_, command) => {
    const [folder = "", name = ""] = [command[command.indexOf("-C") + 1], command.at(-1)];
    if (!command.includes("ls-files")) return { code: 1, stdout: "", stderr: "" };
    const tracked = statSync(join(folder, name)).isFile() ? name : "index";
    const isListed = !command.includes("--others") && existsSync(join(folder, tracked));
    return { code: 0, stdout: isListed ? `${tracked}\0` : "", stderr: "" };
  };

  #below(path: string): readonly string[] {
    return [...this.#files.keys()].filter((file) => isWithin(file, path));
  }
}
