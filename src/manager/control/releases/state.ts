// Tells lists and dashboards which stacks are held, and which are previews.

import type { Preview } from "../../../gen/skep/v1/releases.ts";
import { existingStacks, previewOf, type View } from "../../../store/index.ts";
import { shownHoldOf } from "./hold.ts";
import { Stack } from "./stack.ts";

export function stackStateOf(view: View, name: string): { readonly preview?: Preview; readonly hold?: string } {
  const preview = previewOf(view, name);
  if (preview) return { preview };
  const row = view.table("stack").get(name);
  const hold = row && (shownHoldOf(new Stack(view, name))?.reason ?? row.holdReason);
  return hold ? { hold } : {};
}

/** Only the stacks that have a state. Most rows may be those of removed stacks, which are not read. */
export function stackStates(view: View) {
  const existing = view.table("stack").size === 0 ? undefined : existingStacks(view);
  return [...view.table("stack").all()].flatMap(({ id: name }) => {
    const state = existing?.has(name) ? stackStateOf(view, name) : {};
    return state.preview || state.hold ? { name, ...state } : [];
  });
}
