/**
 * The dispatcher: it holds a session with the agent of every node. It tells each agent exactly its assigned tasks,
 * stores their reports, and tracks which nodes are alive.
 *
 * What must stay true:
 * DP1 a node becomes DOWN only if it said that it leaves, or if it or its engine was silent for its grace period. This
 *     leader's clock measures that period. A broken stream, a new leader or a stall of this process is no reason.
 * DP2 an agent is sent the difference between what it knows and the store, worked out when the stream can take it. So a
 *     reconnect, a new leader and a lost memory work the same way, and a slow agent queues nothing here.
 * DP3 a status is stored only if it belongs to the node's own task and does not go back. It is acknowledged once it is
 *     committed.
 * DP4 a node has one session; the newer one wins.
 * DP5 a node's status is decided inside the transaction that writes it, so an old decision never overwrites a newer
 *     one.
 * DP6 a node knows a task's overlay networks and addresses before it gets the task. Both sides compute a digest of
 *     each network's rows, so a difference is noticed and the network is sent again.
 * DP7 a running task is told to stop only after all nodes of its networks have removed it from their balancers and
 *     names. This wait ends after 2 s.
 *
 * Start at dispatcher.ts. These parts are pure: presence.ts and liveness.ts track nodes, task-set.ts works out the
 * difference, accept-status.ts decides what is stored. networks/ tells nodes of networks; sessions.ts and session.ts
 * hold the streams.
 */
export { Dispatcher } from "./dispatcher.js";
export { findOnNodes } from "./images.js";
export { NetworkFeeds } from "./networks/feeds.js";
export { taskAssignment } from "./task-assignment.js";
