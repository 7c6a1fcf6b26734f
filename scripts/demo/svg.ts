// Turns captured screens into one animated SVG. Frames lie below each other, and equal lines are stored once.

export interface Frame {
  readonly atMs: number;
  /** With the colour codes of `tmux capture-pane -e`. */
  readonly lines: readonly string[];
}

const cell = { width: 8, height: 17 };
const margin = 12;
const lastFrameMs = 4_000;
/** Each class is named after a colour code. */
const styles =
  "text{font:13.3px ui-monospace,Menlo,Consolas,'DejaVu Sans Mono',monospace;fill:#d0d7de;white-space:pre}" +
  ".c1,.c7{font-weight:700;fill:#fff}.c2{fill:#8b949e}.c31{fill:#ff7b72}.c32{fill:#56d364}.c33{fill:#e3b341}.c36{fill:#56d4dd}";

export function animatedSvg(all: readonly Frame[], columns: number): string {
  const frames = all.filter(({ lines }, at) => lines.join("\n") !== all[at - 1]?.lines.join("\n"));
  const width = columns * cell.width + 2 * margin;
  const height = Math.max(...frames.map(({ lines }) => lines.length)) * cell.height + 2 * margin;
  const totalMs = Math.round((frames.at(-1)?.atMs ?? 0) + lastFrameMs);
  const ids = new Map<string, number>();
  const use = (markup: string, row: number): string => {
    if (markup === "") return "";
    if (!ids.has(markup)) ids.set(markup, ids.size);
    return `<use href="#l${ids.get(markup)}" y="${(row + 1) * cell.height}"/>`;
  };
  const groups = frames.map(
    ({ lines }, at) =>
      `<g transform="translate(${margin} ${at * height + margin / 2})">${markupOf(lines).map(use).join("")}</g>`,
  );
  const moveTo = (at: number): string => `transform:translateY(${-at * height}px)`;
  const steps = frames.map(({ atMs }, at) => `${at && ((100 * atMs) / totalMs).toFixed(1)}%{${moveTo(at)}}`);
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${width}" height="${height}" viewBox="0 0 ${width} ${height}" xml:space="preserve">
<style>${styles}
#frames{${moveTo(frames.length - 1)};animation:play ${totalMs}ms step-end infinite}
@media(prefers-reduced-motion){#frames{animation:none}}
@keyframes play{${steps.join("")}}</style>
<rect width="100%" height="100%" rx="8" fill="#0d1117"/>
<defs>${[...ids].map(([markup, id]) => `<text id="l${id}">${markup}</text>`).join("\n")}</defs>
<g id="frames">${groups.join("\n")}</g>
</svg>
`;
}

/** A text has at most one style. The style lasts until the next code, also across lines. */
function markupOf(lines: readonly string[]): readonly string[] {
  let style = "";
  const styled = (piece: string, at: number): string => {
    const end = at === 0 ? 0 : piece.indexOf("m") + 1;
    for (const code of piece.slice(0, end).match(/\d+/g) ?? []) style = nextStyle(style, code);
    const text = piece.slice(end).replaceAll("&", "&amp;").replaceAll("<", "&lt;");
    return style === "" || text === "" ? text : `<tspan class="c${style}">${text}</tspan>`;
  };
  return lines.map((line) => line.split("\x1b[").map(styled).join(""));
}

/** 0 ends any style, 39 ends a colour, and 49 ends a background. */
function nextStyle(style: string, code: string): string {
  if (code === "39") return style.startsWith("3") ? "" : style;
  if (code === "49") return style;
  return code === "0" ? "" : code;
}
