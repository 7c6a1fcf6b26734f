// Turns the bytes of a terminal into keys, with Node's own decoder.

import { emitKeypressEvents, type Interface, type Key } from "node:readline";
import { PassThrough } from "node:stream";

/** An escape without a further byte in this time is the escape key. */
const escapeMs = 50;

export type OnKey = (key: string, isPasted: boolean) => void;

/** Returns the stream that takes the bytes. A key is one character, or a name such as `enter` and `ctrl-c`. */
export function keyboard(onKey: OnKey): PassThrough {
  const input = new PassThrough();
  let isPasted = false;
  emitKeypressEvents(input, { escapeCodeTimeout: escapeMs } as unknown as Interface);
  return input.on("keypress", (_: unknown, key: Key) => {
    if (key.name?.startsWith("paste-")) isPasted = key.name === "paste-start";
    else for (const name of keyNames(key)) onKey(name, isPasted && name !== "ctrl-c");
  });
}

function keyNames({ sequence = "", name = "", ctrl }: Key): readonly string[] {
  const rest = sequence.replaceAll("\x1b", "");
  // A sequence of several characters is a special key, such as `ESC [ A` for `up`.
  if (!/^.?$/su.test(rest)) return [name];
  // Over a slow connection, the escape key and the next key may arrive together.
  const escapes = Array<string>(sequence.length - rest.length).fill("escape");
  if (rest === "") return escapes;
  if (/^\P{Cc}$/u.test(rest)) return [...escapes, rest];
  return [...escapes, ctrl ? `ctrl-${name}` : name === "return" ? "enter" : name];
}
