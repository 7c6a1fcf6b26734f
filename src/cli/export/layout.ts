// Decides where the archive of an export has each part of the stack. Pure.
//
//   compose.yaml   for Docker Compose          env/, secrets/, configs/   what both files read
//   stack.yaml     for Skep                    files/                     what the services bind-mount
//   export.json    the `Manifest`              data/NAME/                 the parts of each volume and directory
//   README.md, restore.sh                      images/                    the input of `docker load`

import { parseImage, storedImageId } from "../../base/index.ts";
import type { ExportLayout } from "../../compose/index.ts";
import { type ExportedImage, mountsOf, type StackExport } from "../../docker/index.ts";
import { defaultsLabel, isWithin, lastNameOf, namesSentFiles, withPlainSlashes } from "../../model/index.ts";

export const manifestName = "export.json";
export const stackFileName = "stack.yaml";

/** What a deploy needs beside the Compose file. Users keep archives, so later releases must read this format. */
export interface Manifest {
  readonly Format: 1;
  readonly Name: string;
  readonly Defaults: "swarm" | "compose";
  /** `Target`: the name of a volume, or a path that starts with `./files/`. */
  readonly Data: readonly { readonly Parts: string; readonly Target: string }[];
  /** `Name`: as in the Compose files. */
  readonly Images: readonly ({ readonly Name: string } & Pick<ExportedImage, "Platforms">)[];
}

export const blobName = (digest: string): string => `images/blobs/${digest.replace(":", "/")}`;

export class Layout implements ExportLayout {
  /** The path in the archive, by the source of each mount. */
  readonly paths = new Map<string, string>();
  /** The images of project files that the managers have, each with its path and the numeric user of its service. */
  readonly sent: { readonly image: string; readonly path: string; readonly user: string }[] = [];
  readonly manifest: Manifest;
  readonly #stack: StackExport;
  readonly #taken = new Set<string>();

  constructor(stack: StackExport) {
    this.#stack = stack;
    for (const { Name, Content, Parent } of stack.Sources) {
      if (!Name.startsWith("/") || Content === "omitted") continue;
      // A directory inside another exported one keeps its place there, as `files/app/uploads` does in `files/app`.
      const outer = Content === "empty" ? [...this.paths.keys()].find((each) => isWithin(Name, each)) : Parent;
      const rest = withPlainSlashes(Name).slice(withPlainSlashes(outer ?? "").length);
      this.paths.set(Name, outer ? `${this.paths.get(outer)}${rest}` : this.#newPath("files", Name));
    }
    for (const { Spec } of stack.Services)
      for (const { Type, Source = "", Files } of mountsOf(Spec)) {
        const user = Spec.TaskTemplate.ContainerSpec?.User ?? "";
        // A read-only mount of uploaded project files is an image mount in the spec.
        const isCopy = Type === "image" && namesSentFiles(Source);
        if (isCopy && !this.paths.has(Source))
          this.paths.set(Source, this.#newPath("files", Source.replace(/@.*/, "")));
        // No node has received these files yet.
        const isUnsynced = Files && stack.Sources.some(({ Name, Content }) => Name === Source && Content === "empty");
        const path = this.paths.get(Source) ?? "";
        if ((isCopy || isUnsynced) && !this.sent.some((each) => each.path === path))
          this.sent.push({ image: Files || Source, path, user });
      }
    this.manifest = {
      Format: 1,
      Name: stack.Name,
      Defaults: stack.Services.some(({ Spec }) => Spec.Labels?.[defaultsLabel] === "compose") ? "compose" : "swarm",
      Data: stack.Sources.filter(({ Content }) => Content === "data").map(({ Name }) => ({
        Parts: this.#newPath("data", Name),
        Target: this.paths.has(Name) ? `./${this.paths.get(Name)}` : Name,
      })),
      Images: stack.Images.map(({ ID, Platforms }) => ({ Name: this.imageOf(ID), Platforms })),
    };
  }

  /** `skep.internal/shop/web:latest@sha256:1f0c…` gives `shop/web:1f0c…`. Other images keep their names. */
  imageOf(reference: string): string {
    const { path, digest = "" } = parseImage(reference) ?? {};
    const isHeld = this.#stack.Images.some(({ ID }) => ID === storedImageId(reference));
    return isHeld ? `${path}:${digest.slice(-64, -52)}` : reference;
  }

  #newPath(directory: string, source: string): string {
    const first = `${directory}/${lastNameOf(source).replace(/[^\w.-]/g, "-")}`;
    let path = first;
    // Some file systems ignore case.
    for (let count = 2; this.#taken.has(path.toLowerCase()); count++) path = `${first}-${count}`;
    this.#taken.add(path.toLowerCase());
    return path;
  }
}
