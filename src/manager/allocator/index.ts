/**
 * The allocator assigns a new task an address in each of its overlay networks, before the task is scheduled. It also
 * assigns subnets to networks, virtual IPs to services, and an address to each node in the networks of its tasks.
 *
 * Invariants:
 * AL1 Only the allocator moves a task out of NEW, and allocation is all or nothing. `task.wait` says why a task waits.
 * AL2 Each address has its own row, so it cannot be allocated twice. No other row records its owner.
 * AL3 An address is released only once the owner's node has seen the owner terminate, so a partition cannot cause a
 *     duplicate. It is then quarantined for 30 s.
 * AL4 A network's last free addresses are reserved for the nodes that will run its tasks.
 * AL5 An ingress port belongs to one service. Nodes are attached to the ingress network only while such a port,
 *     or the lease of a standby, exists.
 * AL6 In an exhausted network, a replacement reuses its slot's address. An unschedulable task yields its addresses to
 *     owners that can use them, and returns to NEW.
 * AL7 A service gets its fixed address as soon as that is free, and has another virtual IP until then.
 *
 * Start at allocator.ts. reconcile.ts determines what each row needs; subnets.ts, ports.ts and grant.ts decide (pure);
 * pool.ts finds free addresses. slot-addresses.ts and unplaced.ts handle exhausted networks.
 */
export { Allocator } from "./allocator.ts";
