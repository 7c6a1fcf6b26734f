/**
 * Tells a webhook when a problem has lasted and when it has ended, and tells an outside monitor that the swarm lives.
 *
 * What must stay true:
 * N1  an alert is stored before it is sent, and marked afterwards. So an election loses none, and repeats one message at most.
 * N2  a message has only what a viewer may read. No URL reaches a log, an error or the store's outbox.
 *
 * Start at alerts.ts.
 */

export { Notifier } from "./notifier.js";
