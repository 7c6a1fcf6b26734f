/**
 * The limit for each wait of the demo. It ends only a wait that hangs, because a busy machine may take minutes. A
 * daemon that ends by itself stops the demo at once.
 */
export const hangsMs = 600_000;
