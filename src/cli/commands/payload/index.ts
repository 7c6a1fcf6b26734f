// `skep secret …` and `skep config …`, which have the same verbs.
import type { PayloadKind } from "../../../docker/index.js";
import type { Noun } from "../../command.js";
import { rm } from "../rm.js";
import { create } from "./create.js";
import { history } from "./history.js";
import { inspect } from "./inspect.js";
import { ls } from "./ls.js";
import { prune } from "./prune.js";
import { rollback, rotate } from "./rotate.js";

export const secret = payloadNoun("secret");
export const config = payloadNoun("config");

function payloadNoun(kind: PayloadKind): Noun {
  const verbs = [create, history, inspect, ls, prune, rm, rollback, rotate].map((verbOf) => verbOf(kind));
  return { name: kind, about: `Manage Swarm ${kind}s`, verbs };
}
