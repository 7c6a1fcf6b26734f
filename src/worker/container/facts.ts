/** The facts about a node that its containers may use. */
export interface NodeFacts {
  readonly nodeId: string;
  readonly clusterId: string;
  readonly hostname: string;
  /** In the engine's spelling: `x86_64`, `linux`. */
  readonly architecture: string;
  readonly os: string;
  /** Under `userns-remap`: the host's ids of a container's root. */
  readonly remappedRoot?: { readonly uid: number; readonly gid: number } | undefined;
}
