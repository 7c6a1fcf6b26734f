// `skep volume inspect`
import type { SwarmVolume } from "../../../docker/index.js";
import { segment } from "../../client.js";
import { someArguments, verb } from "../../command.js";
import { needsNewerManagers } from "../../errors.js";
import { inspectFormat } from "../../flags/shared.js";
import { withSlowNotice } from "../../slow-notice.js";
import { inspectEach } from "../inspect.js";
import { GoStruct } from "../typed.js";
import { dataIdOf } from "./data-id.js";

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
      return withSlowNotice(`the nodes to measure ${name}`, request.catch(needsNewerManagers("volume inspect")), io);
    };
    // A template may ask for a part that is absent.
    const typed = (volume: SwarmVolume) =>
      new GoStruct("SwarmVolume", { Home: null, Move: null, Failure: null, Warning: null, ...volume });
    await inspectEach({ names: args, format: flags.format, fetch, typed }, io.stdout);
  },
});
