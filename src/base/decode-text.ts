// Turns a user's file into text with the "decode" algorithm of the WHATWG Encoding Standard: UTF-8, or UTF-16 after a
// byte-order mark. Invalid bytes become U+FFFD.

import { legacyHookDecode } from "@exodus/bytes/encoding-lite.js";

/** Names the wrong line and the fault, but never quotes the text: it may be secret. */
export class TextError extends Error {
  override readonly name = "TextError";
}

const replaced = "\uFFFD";

export const invalidBytesText = "is not valid UTF-8: save the file as UTF-8";

/** @throws TextError if a character was replaced, because a password with a replaced letter is another password */
export function decodeText(bytes: Uint8Array): string {
  return refusing(replaced, invalidBytesText, decodeLeniently(bytes));
}

/**
 * For a file whose comments may be in an old code page. Unless only ASCII counts, as in PEM, the caller asks
 * `hasInvalidBytes` about each part that it uses. A carriage return ends a line only if nothing else does.
 */
export function decodeLeniently(bytes: Uint8Array): string {
  const text = legacyHookDecode(bytes);
  const lines = text.includes("\n") ? text : text.replaceAll("\r", "\n");
  return refusing("\0", "has a NUL character: if the file is text, save it as UTF-8", lines);
}

export function hasInvalidBytes(part: string): boolean {
  return part.includes(replaced);
}

/** As `decodeLeniently`, but returns "" for bytes that are no text. */
export function textOrEmpty(bytes: Uint8Array | undefined): string {
  try {
    return bytes ? decodeLeniently(bytes) : "";
  } catch (error) {
    if (error instanceof TextError) return "";
    throw error;
  }
}

/** Reads a secret that holds one value, such as a token, without the quotes and line ends that a shell puts around it. */
export function decodeValue(bytes: Uint8Array | undefined): string {
  return textOrEmpty(bytes)
    .trim()
    .replace(/^(["'])(.*)\1$/, "$2");
}

function refusing(character: string, fault: string, text: string): string {
  const at = text.indexOf(character);
  if (at >= 0) throw new TextError(`line ${text.slice(0, at).split("\n").length} ${fault}`);
  return text;
}
