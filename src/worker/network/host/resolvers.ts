// The resolvers of this host, from its resolv.conf.

import { createSocket } from "node:dgram";
import { readFile } from "node:fs/promises";
import { connect } from "node:net";
import type { HostResolvers } from "../dns/server.js";
import { framed, messagesOf } from "./frames.js";

const path = "/etc/resolv.conf";
/** With systemd-resolved, /etc/resolv.conf names only its stub on the loopback. This file names the real resolvers. */
const systemdPath = "/run/systemd/resolve/resolv.conf";
/** The maximum number of resolvers that a container's resolv.conf may have besides Skep's. */
const reachableMax = 2;
const dnsPort = 53;
/** How long to wait for an answer; the container's own resolver gives up after 5 s. */
const answerMs = 2_000;

export async function openResolvers(): Promise<HostResolvers> {
  const text = await textOf(path);
  const first = nameservers(text);
  const all = first.every(isLoopback) ? [...nameservers(await textOf(systemdPath)), ...first] : first;
  const reachable = all.filter((address) => !isLoopback(address)).slice(0, reachableMax);
  const own = all.find(isLoopback);
  return {
    reachable,
    inherited: { search: wordsAfter("search", text).at(-1) ?? [], options: wordsAfter("options", text).flat() },
    ask: (query, isTcp) => {
      if (own === undefined) return Promise.resolve(undefined);
      return isTcp ? askOverTcp(query, own) : askOverUdp(query, own);
    },
  };
}

function textOf(file: string): Promise<string> {
  return readFile(file, "utf8").catch(() => "");
}

/** The other words of each line that starts with the keyword. */
function wordsAfter(keyword: string, text: string): readonly (readonly string[])[] {
  const lines = text.split("\n").map((line) =>
    line
      .replace(/[#;].*/, "")
      .trim()
      .split(/\s+/),
  );
  return lines.filter(([first]) => first === keyword).map((words) => words.slice(1));
}

function nameservers(text: string): readonly string[] {
  return [...text.matchAll(/^nameserver\s+([\d.]+)\s*$/gm)].map(([, address = ""]) => address);
}

function isLoopback(address: string): boolean {
  return address.startsWith("127.");
}

function askOverUdp(query: Uint8Array, server: string): Promise<Uint8Array | undefined> {
  return new Promise((resolve) => {
    const socket = createSocket("udp4");
    const end = (answer: Uint8Array | undefined): void => {
      clearTimeout(timer);
      socket.close();
      resolve(answer);
    };
    const timer = setTimeout(() => end(undefined), answerMs);
    socket.once("error", () => end(undefined));
    socket.once("message", end);
    socket.connect(dnsPort, server, () => socket.send(query));
  });
}

function askOverTcp(query: Uint8Array, server: string): Promise<Uint8Array | undefined> {
  return new Promise((resolve) => {
    const socket = connect({ host: server, port: dnsPort, timeout: answerMs });
    const end = (answer: Uint8Array | undefined): void => {
      socket.destroy();
      resolve(answer);
    };
    socket.once("error", () => end(undefined));
    socket.once("timeout", () => end(undefined));
    socket.once("close", () => end(undefined));
    messagesOf(socket, end);
    socket.write(framed(query));
  });
}
