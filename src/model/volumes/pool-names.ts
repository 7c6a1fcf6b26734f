// The names of pools. A node may have several pools of one stack, such as `shop` and the standby `shop@ID`.

export function isPoolName(name: string): boolean {
  return /^\w[\w.@-]*$/.test(name);
}

/** What all pools of one stack, or of one service without a stack, have in their names. */
export function poolFamily(name: string): string {
  return name.replace(/@.*/, "");
}
