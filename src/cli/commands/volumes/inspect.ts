// `skep volume inspect`
import type { SwarmVolume } from "../../../docker/index.ts";
import { segment } from "../../client.ts";
import { someArguments, verb } from "../../command.ts";
import { inspectFormat } from "../../flags/shared.ts";
import { withSlowNotice } from "../../slow-notice.ts";
import { inspectEach } from "../inspect.ts";
import { GoStruct } from "../typed.ts";
import { dataIdOf } from "./data-id.ts";

export const inspect = verb({
  name: "inspect",
  use: "[OPTIONS] VOLUME [VOLUME...]",
  about: "Display detailed information on one or more volumes, including the nodes that store them",
  args: someArguments,
  offers: { names: ["volume"] },
  flags: { format: inspectFormat },
  async run({ flags, args, client, io }) {
    const fetch = (name: string): Promise<SwarmVolume> => {
      const request = client.get<SwarmVolume>(`/skep/v1/volumes/${segment(dataIdOf(name))}`);
      return withSlowNotice(`the nodes to measure ${name}`, request, io);
    };
    // A template may ask for a part that is absent.
    const typed = (volume: SwarmVolume) =>
      new GoStruct("SwarmVolume", { Home: null, Move: null, Failure: null, Warning: null, Standby: null, ...volume });
    await inspectEach({ names: args, format: flags.format, fetch, typed }, io.stdout);
  },
});
