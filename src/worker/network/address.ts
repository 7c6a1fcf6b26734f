// Values that are derived from an address, so that every host computes the same values.

/** `02:42` and the four bytes of the address: 10.0.1.12 → 02:42:0a:00:01:0c. */
export function macOf(ip: string): string {
  const bytes = ip.split(".").map((part) => Number(part).toString(16).padStart(2, "0"));
  return ["02", "42", ...bytes].join(":");
}

/** The address for which one of Skep's MAC addresses stands. */
export function ipOf(mac: string): string | undefined {
  const [first, second, ...bytes] = mac.split(":");
  if (first !== "02" || second !== "42" || bytes.length !== 4) return undefined;
  return bytes.map((byte) => Number.parseInt(byte, 16)).join(".");
}
