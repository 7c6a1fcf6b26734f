/**
 * Commands in the containers of tasks (`service exec`). The leader passes bytes between the client and the task's node.
 * The streams of `service run` and the connections of `service port-forward` take the same way.
 *
 * What must stay true:
 * X1  a command runs at most once, however often its requests are repeated. Each byte of input arrives at most once.
 * X2  the leader logs who asked before the command starts. Arguments, environment, input and output reach no log.
 * X3  only the task's node gets the command.
 * X4  a side that does not read stops the other side. The leader holds at most a window of bytes.
 *
 * Start at broker.ts. target.ts chooses the task, and relay.ts carries one command.
 */
export { ExecBroker } from "./broker.js";
export { OneOffReaper } from "./one-off-reaper.js";
