/**
 * The allocator: it gives a new task its address in each overlay network, before a node is chosen. It also gives
 * networks their subnets, services their virtual addresses, and each node an address in the networks of its tasks.
 *
 * What must stay true:
 * AL1 a task leaves NEW only through the allocator, with everything it needs or with nothing; `task.wait` says why it
 *     waits.
 * AL2 an address is a row of its own, so it is given once; no other row names its owner.
 * AL3 an address ends when its owner has ended as the owner's node sees it, so a partition gives it to nobody else.
 *     Then it is quarantined for 30 s.
 * AL4 the last addresses of a network are kept for the nodes that get its tasks.
 * AL5 an ingress port belongs to one service. Nodes take part in the ingress network only while such a port exists.
 * AL6 in a full network a replacement gets the address of its slot. A task that finds no node gives its addresses to
 *     owners that can use them, and is NEW again.
 *
 * Start at allocator.ts. reconcile.ts says what each row needs, subnets.ts, ports.ts and grant.ts decide (pure), pool.ts
 * finds free addresses. slot-addresses.ts and unplaced.ts share out the addresses of a full network.
 */
export { Allocator } from "./allocator.js";
