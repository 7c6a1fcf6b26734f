// Values that are derived from an address, so that every host computes the same values.

import { macOf } from "../../model/index.ts";

const hex = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"));

/** The IP address in one of Skep's MAC addresses: `02:42:0a:00:01:05` stands for 10.0.1.5. */
export function ipOf(mac: string): string | undefined {
  const [first, second, ...bytes] = mac.split(":");
  if (first !== "02" || second !== "42" || bytes.length !== 4) return undefined;
  return bytes.map((byte) => Number.parseInt(byte, 16)).join(".");
}

/** The MAC addresses of a subnet: 10.0.1.0/24 gives `02:42:0a:00:01:00` with the mask `ff:ff:ff:ff:ff:00`. */
export function macRangeOf(subnet: string): { readonly first: string; readonly mask: string } {
  const [ip = "", prefix] = subnet.split("/");
  const bytes = [0, 8, 16, 24].map((before) => (0xff00 >> Math.min(8, Math.max(0, Number(prefix) - before))) & 0xff);
  return { first: macOf(ip), mask: `ff:ff:${bytes.map((byte) => hex[byte]).join(":")}` };
}
