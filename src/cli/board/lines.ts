// Splits a stream of UTF-8 into lines.

const lineLengthMax = 128 * 1024 * 1024;

/** Gives the lines that each chunk completes. An incomplete last line is dropped. */
export async function* splitLines(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<readonly string[], void> {
  const decoder = new TextDecoder();
  let rest = "";
  for await (const chunk of chunks) {
    const lines = decoder.decode(chunk, { stream: true }).split("\n");
    lines[0] = rest + lines[0];
    rest = lines.pop() ?? "";
    if (rest.length > lineLengthMax) throw new Error(`a line is longer than ${lineLengthMax} characters`);
    yield lines;
  }
}
