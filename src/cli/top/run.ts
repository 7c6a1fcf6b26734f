// Starts `skep top`. screen.ts draws a state and keys.ts changes it; both are pure. session.ts connects them with the
// terminal and the daemon.

import { BoardFeed } from "../board/feed.js";
import { paintFor, plain } from "../colour.js";
import type { CommandContext } from "../command.js";
import type { World } from "../world.js";
import { paint, type TerminalCapabilities } from "./paint.js";
import { pageLines } from "./screen.js";
import { Session } from "./session.js";
import { firstState } from "./state.js";

const printedEventsMax = 10;

export async function runTop(modules: CommandContext): Promise<void> {
  const { world } = modules;
  const end = new AbortController();
  const quit = (): void => end.abort();
  const forget = world.onInterrupt(quit, ["SIGINT", "SIGTERM"]);
  try {
    const client = modules.client.until(end.signal);
    const feed = await BoardFeed.open({ client, world }, end.signal);
    const isInteractive = world.stdin.isTerminal && world.stdout.isTerminal && world.env["TERM"] !== "dumb";
    if (isInteractive) await new Session(detectCapabilities(world), { client, world, feed, quit }).run(end.signal);
    else await printOnce(feed, world);
  } catch (error) {
    if (!end.signal.aborted) throw error;
  } finally {
    forget();
    quit();
  }
}

async function printOnce(feed: BoardFeed, world: World): Promise<void> {
  await new Promise<void>((resolve) => feed.subscribe(({ usage, stale }) => (usage || stale) && resolve()));
  const { columns } = world.stdout;
  const board = { ...feed.board, events: feed.board.events.slice(0, printedEventsMax) };
  const lines = pageLines(board, firstState.page, { rows: Infinity, columns });
  world.stdout.write(lines.map((line) => `${paint(line, columns, detectCapabilities(world))}\n`).join(""));
}

function detectCapabilities(world: World): TerminalCapabilities {
  const { env } = world;
  const locale = env["LC_ALL"] || env["LC_CTYPE"] || env["LANG"] || "";
  return { hasColour: paintFor(world) !== plain, hasUnicode: /utf-?8/i.test(locale) };
}
