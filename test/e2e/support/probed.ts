// An image for probes.

import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { programPath } from "../../support/programs.ts";
import type { Host } from "./host.ts";
import type { Image } from "./images.ts";

/** One static program, which serves /www on port 80. The image has no shell and no library. */
export const staticServer: Image = {
  name: "static:latest",
  changes: ['CMD ["/httpd", "-f", "-p", "80", "-h", "/www"]'],
  recipe: "static-1",
  fill(root) {
    cpSync(programPath("busybox"), join(root, "httpd"), { dereference: true });
    mkdirSync(join(root, "www"));
    writeFileSync(join(root, "www/health"), "ok");
    return Promise.resolve();
  },
};

/** The daemon loads it for its first probe. */
export function hasLoadedKoffi({ daemon: { pid } }: Host): boolean {
  return readFileSync(`/proc/${pid}/maps`, "utf8").includes("koffi.node");
}
