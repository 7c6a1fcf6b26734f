// Writes JSON for the pages. Characters that are invisible, or that reorder text, become visible signs.

/** Matches every escape of JSON, so that an escaped backslash is never read as the start of another escape. */
const escapePattern = /\\(?:u00[01][0-9a-f]|.)|[\u007f-\u009f\u202a-\u202e\u2066-\u2069]/g;
const controlPictures = 0x2400;

export function displayJson(value: unknown): string {
  return JSON.stringify(value).replace(escapePattern, (found) => {
    if (!found.startsWith("\\")) return `<U+${found.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0")}>`;
    if (!/^\\([bfr]|u00..)$/.test(found)) return found;
    return String.fromCharCode(controlPictures + (JSON.parse(`"${found}"`) as string).charCodeAt(0));
  });
}
