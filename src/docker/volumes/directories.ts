// Bind-mounted directories: what they hold, and their conversion to volumes. Docker has no such objects.

import { type DataFinding, findingText } from "../../model/index.ts";

/** The response of POST /skep/v1/stacks/{name}/data-plan. */
export interface DataPlan {
  readonly Findings: readonly {
    readonly Service: string;
    readonly Message: string;
    /** False: it is a warning. */
    readonly Refuses: boolean;
    /** The deploy should mount the directory `From` in place of `To`, and then ask again. */
    readonly Keeps?: { readonly From: string; readonly To: string };
    /** The warning advises a volume in place of this new directory. That does not suit a directory that gets project files. */
    readonly NewFolder?: string;
  }[];
  /** The node that has the data of each new service, or the rest of its directory trees. */
  readonly Nodes?: readonly { readonly Service: string; readonly NodeID: string }[];
}

export function encodeFinding(finding: DataFinding): DataPlan["Findings"][number] {
  const { service, remedies, keeps, newDirectory } = finding;
  const Keeps = keeps && { From: keeps.from, To: keeps.to };
  return {
    Service: service,
    Message: findingText(finding),
    Refuses: remedies !== undefined,
    ...(Keeps && { Keeps }),
    ...(newDirectory && { NewFolder: newDirectory }),
  };
}

/** An entry in the response of POST /skep/v1/folders/inspect. */
export interface FolderContent {
  /** The absolute path of a directory, or the name of a volume. */
  readonly Name: string;
  /**
   * The fullest copy on any node. `blank`: it is empty, or has only files such as `.gitkeep`. `unknown`: a node that may
   * have it did not respond. A volume that exists counts as `files`.
   */
  readonly Content: "files" | "unknown" | "blank" | "missing";
  /** The path without links. */
  readonly RealPath?: string;
}

/** The result of POST /skep/v1/volumes/{id}/convert. */
export interface DirectoryConversion {
  readonly Volume: string;
  readonly Hostname: string;
  /** The services that now mount the volume, without the jobs. */
  readonly Services: readonly { readonly ID: string; readonly Name: string }[];
  /** The lines of a Compose file that name the volume. Empty: no service belongs to a stack. */
  readonly Compose: readonly string[];
}
