// The platforms of images and nodes. A few architectures have two names.

import type { Platform } from "../../gen/skep/v1/specs.ts";

const aliases: Readonly<Record<string, string>> = { x86_64: "amd64", aarch64: "arm64" };

/** The architecture's name in Docker's images. */
export function normalizeArchitecture(name: string): string {
  return aliases[name] ?? name;
}

/** Whether it is real. BuildKit lists the attestations of an image as `unknown/unknown`, but nothing can run them. */
export function isPlatform(os: string | undefined, architecture: string | undefined): boolean {
  return os !== "unknown" || architecture !== "unknown";
}

/** Whether a node runs images for one of these platforms. An empty field accepts any. */
export function supportsAnyPlatform(node: Platform | undefined, platforms: readonly Platform[]): boolean {
  const os = node?.os ?? "";
  const architecture = normalizeArchitecture(node?.architecture ?? "");
  const accepts = (wanted: string, actual: string): boolean => wanted === "" || wanted === actual;
  return platforms.some(
    (each) => accepts(each.os, os) && accepts(normalizeArchitecture(each.architecture), architecture),
  );
}

const buildArchitectures: Readonly<Record<string, string>> = {
  armv6l: "arm/v6",
  armv7l: "arm/v7",
  i386: "386",
  i686: "386",
};

/** The platform for which to build a node's images, as `linux/arm64`. Undefined: the node has not named it yet. */
export function buildPlatformOf(node: Platform | undefined): string | undefined {
  if (!node?.os || !node.architecture) return undefined;
  return `${node.os}/${buildArchitectures[node.architecture] ?? normalizeArchitecture(node.architecture)}`;
}
