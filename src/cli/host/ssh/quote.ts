// Quotes a command's arguments for `ssh`, which passes the command to the user's login shell as one string.

/** Works in sh, bash, zsh and fish. fish reads backslashes inside quotes too, so they stand outside. */
export function shellLine(words: readonly string[]): string {
  return words.map((word) => `'${word.replace(/['\\!]/g, "'\\$&'")}'`).join(" ");
}
