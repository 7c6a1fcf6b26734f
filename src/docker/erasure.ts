// The JSON of `skep stack erase`. Docker has no such calls.

export interface ErasurePlan {
  readonly Erased: readonly ErasedItem[];
  /** What another stack uses, or what Skep did not create. */
  readonly Spared: readonly SparedItem[];
  /** What no command can delete at once. Each is a sentence that says until when it remains. */
  readonly Remains: readonly string[];
  /** The hostnames of the nodes that have not listed what they have. */
  readonly SilentNodes: readonly string[];
}

export interface ErasedItem {
  /** Such as `service`, `volume` or `backup`. */
  readonly Type: string;
  readonly Name: string;
  /** A hostname. */
  readonly Node?: string;
}

export interface SparedItem extends ErasedItem {
  readonly Reason: string;
}

export interface ErasureStatus {
  /** `waiting`: the leader goes on when the nodes return, or the errors end. */
  readonly State: "none" | "running" | "waiting";
  /** The hostnames of the nodes that have yet to erase the stack. */
  readonly Nodes: readonly string[];
  readonly Errors: readonly string[];
}
