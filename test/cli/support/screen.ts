// A terminal that knows the escapes of a progress view. As on a real one, long lines wrap, and the cursor cannot go up
// to a line that has scrolled away.

export class Screen {
  readonly isTerminal = true;
  readonly rows: number;
  readonly columns: number;
  /** With the lines that have scrolled away. */
  readonly lines: string[] = [];
  /** Each text that a line has got, with the line's number. */
  readonly changes: string[] = [];
  #row = 0;
  #top = 0;

  constructor(rows = 24, columns = 100) {
    this.rows = rows;
    this.columns = columns;
  }

  readonly write = (text: string | Uint8Array): void => {
    // oxlint-disable-next-line no-control-regex
    for (const [, up, erase, line] of String(text).matchAll(/\x1b\[(\d+)A|\x1b\[(J)|(?:\x1b\[2K)?([^\x1b\n]*)\n/g)) {
      if (up) this.#row = Math.max(this.#top, this.#row - Number(up));
      else if (erase) this.lines.length = this.#row;
      else for (const part of line?.match(new RegExp(`.{1,${this.columns}}`, "g")) ?? [""]) this.#put(part);
    }
  };

  #put(line: string): void {
    if (this.lines[this.#row] !== line) this.changes.push(`${String(this.#row + 1).padStart(2)}  ${line}`);
    this.lines[this.#row++] = line;
    this.#top = Math.max(this.#top, this.#row - this.rows + 1);
  }
}
