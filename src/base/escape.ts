// Escapes control characters, so that untrusted text cannot control a terminal.

/** Control characters, line separators, and the marks that change the direction of text. */
const controls = /[\p{Cc}\p{Cs}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;

/** Makes a text from a container, an engine or a user safe for a terminal: ESC becomes `\x1b`, and a tab two blanks. */
export function escapeControls(text: string): string {
  return text.replace(controls, (control) => {
    if (control === "\t") return "  ";
    const hex = control.charCodeAt(0).toString(16);
    return hex.length <= 2 ? `\\x${hex.padStart(2, "0")}` : `\\u${hex.padStart(4, "0")}`;
  });
}
