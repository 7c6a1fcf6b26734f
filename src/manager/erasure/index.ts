/**
 * Deletes all that the swarm has of a stack, for `skep stack erase`. A row of the table `erasure` holds the request, so
 * any leader can continue, and a node that is down follows when it returns.
 *
 * Invariants:
 * ER1 A thing belongs to a stack only if a label, a row or a spec says so. A name's prefix never does.
 * ER2 What another stack uses is spared. Each attempt decides that anew.
 * ER3 The row has the stack's parts before any row that names them is deleted.
 * ER4 The stack gets no new object while the row exists, and the row goes only after every node has confirmed.
 * ER5 The backups go after the services have stopped, and after the nodes that respond have been asked.
 *
 * Start at loop.ts. parts.ts finds the stack's things, and plan.ts lists them for the user.
 */
export { Eraser } from "./loop.ts";
