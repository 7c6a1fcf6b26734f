// `skep stack …`
import type { Noun } from "../../command.ts";
import { cancel } from "../releases/cancel.ts";
import { history } from "../releases/history.ts";
import { rollback } from "../releases/rollback.ts";
import { config } from "./config.ts";
import { deploy } from "./deploy.ts";
import { erase } from "./erase.ts";
import { exportStack } from "./export.ts";
import { ls, ps, services } from "./lists.ts";
import { logs } from "./logs.ts";
import { plan } from "./plan.ts";
import { rm } from "./rm.ts";
import { restart, start, stop } from "./state.ts";

export const stack: Noun = {
  name: "stack",
  about: "Manage Swarm stacks",
  verbs: [
    cancel,
    config,
    deploy,
    erase,
    exportStack,
    history,
    logs,
    ls,
    plan,
    ps,
    restart,
    rm,
    rollback,
    services,
    start,
    stop,
  ],
};
