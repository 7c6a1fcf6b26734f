// `ssh` passes a command to the user's login shell as one text. This file keeps each word of it a word.

/** Works in sh, bash, zsh and fish. fish reads backslashes inside quotes too, so they stand outside. */
export function shellLine(words: readonly string[]): string {
  return words.map((word) => `'${word.replace(/['\\!]/g, "'\\$&'")}'`).join(" ");
}
