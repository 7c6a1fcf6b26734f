/** The commands that a text quotes, without `skep`. */
export function suggestedIn(text: string): readonly string[] {
  return [...text.matchAll(/'skep ([^']+)'/g)].map(([, line = ""]) => line.replaceAll('"', ""));
}
