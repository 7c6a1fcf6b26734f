// `skep secret …` and `skep config …`, which have the same subcommands.
import type { PayloadKind } from "../../../docker/index.ts";
import type { Noun } from "../../command.ts";
import { rm } from "../rm.ts";
import { create } from "./create.ts";
import { history } from "./history.ts";
import { inspect } from "./inspect.ts";
import { ls } from "./ls.ts";
import { prune } from "./prune.ts";
import { rollback, rotate } from "./rotate.ts";

export const secret = payloadNoun("secret");
export const config = payloadNoun("config");

function payloadNoun(kind: PayloadKind): Noun {
  const verbs = [create, history, inspect, ls, prune, rm, rollback, rotate].map((verbOf) => verbOf(kind));
  return { name: kind, about: `Manage Swarm ${kind}s`, verbs };
}
