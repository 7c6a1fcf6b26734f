// The description that begins the export of a stack. Docker has no such call.

import type { Labels } from "./fields.ts";
import type { Network } from "./network.ts";
import type { ServiceSpec } from "./service-spec.ts";

/**
 * The description is followed by an archive for each source with `data`, then for each with `files`, and then by each
 * distinct blob of `Images` in gzip. An empty frame ends each of these.
 */
export interface StackExport {
  readonly Name: string;
  readonly Services: readonly ExportedService[];
  readonly Networks: readonly Network[];
  readonly Payloads: readonly ExportedPayload[];
  readonly Sources: readonly ExportedSource[];
  readonly Images: readonly ExportedImage[];
}

export interface ExportedService {
  /** In the Compose file. */
  readonly Key: string;
  /** It refers to networks by name, and mounts its retained anonymous volumes as named volumes. */
  readonly Spec: ServiceSpec;
  readonly DependsOn: readonly { readonly Key: string; readonly Awaits: boolean; readonly Restarts: boolean }[];
}

export interface ExportedPayload {
  readonly Kind: "secret" | "config";
  readonly Name: string;
  readonly Labels: Labels;
  readonly Templating?: string;
  /** Base64. Absent: it is external, or a secret that was not requested. */
  readonly Data?: string;
}

export interface ExportedSource {
  /** A volume's name, or a path. */
  readonly Name: string;
  /** `inside`: the archive of a parent has it. `empty`: no node has it yet. */
  readonly Content: "data" | "files" | "inside" | "empty" | "omitted";
  /** The outermost exported directory around it. */
  readonly Parent?: string;
  /** Why it is omitted. It follows "because". */
  readonly Reason?: string;
}

export interface ExportedImage {
  readonly ID: string;
  readonly Platforms: readonly { readonly Architecture: string; readonly Config: string; readonly Layers: string[] }[];
  /** The unpacked size of each config and layer, by digest. */
  readonly Blobs: Readonly<Record<string, number>>;
}
