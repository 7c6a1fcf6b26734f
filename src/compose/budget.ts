// Bounds the work for one stack. Anchors, variables, port ranges and `extends` can multiply a small file (Y3).
import { refuse } from "./messages.ts";
import { entriesOf, itemsOf, type Place, scalarText, type Tree } from "./tree.ts";

/** @limit Stacks: values after expansion */
export const composeValuesMax = 500_000;
/** @limit Stacks: characters after expansion */
export const composeCharactersMax = 64 * 1024 * 1024;
/**
 * For values within values, variables within variables, and chains of `extends` and `include`.
 * @limit Stacks: nesting levels of a Compose file
 */
export const composeDepthMax = 64;

export class Budget {
  #values = 0;
  #characters = 0;

  spend(place: Place, characters: number, values = 1): void {
    this.#values += values;
    this.#characters += characters;
    if (this.#values <= composeValuesMax && this.#characters <= composeCharactersMax) return;
    refuse(place, `the stack expands to more than ${composeValuesMax} values or ${composeCharactersMax} characters`);
  }

  spendOnCopy(tree: Tree): void {
    this.spend(tree.place, scalarText(tree)?.length ?? 0);
    for (const item of itemsOf(tree)) this.spendOnCopy(item);
    for (const [, value] of entriesOf(tree)) this.spendOnCopy(value);
  }
}

export function checkDepth(place: Place, depth: number): void {
  if (depth > composeDepthMax) refuseDepth(place);
}

export function refuseDepth(place: Place): never {
  return refuse(place, `nested more than ${composeDepthMax} levels deep`);
}
