// The bounds of previews, and the patterns with which a credential names them.

/** @limit Stacks: longest `--expires` of a preview */
export const previewValidMaxMs = 30 * 24 * 3_600_000;
/** @limit Stacks: previews of a swarm */
export const previewsMax = 200;

/** Whether the text is a pattern such as `shop-pr-*`, which covers previews: temporary stacks like `shop-pr-12`. */
export function isStackPattern(text: string): boolean {
  return text.endsWith("-*");
}

/** The patterns among a credential's stacks that cover a preview of this name. */
export function patternsFor(stacks: readonly string[], name: string): readonly string[] {
  return stacks.filter(
    (each) =>
      isStackPattern(each) && name.startsWith(each.slice(0, -1)) && /^[a-z0-9-]+$/.test(name.slice(each.length - 1)),
  );
}
