// Finds the address to which the engine sends the clients of a container's published ports.

import type { AttachedContainer } from "../../../engine/index.ts";
import type { Publisher } from "./wanted.ts";

/** The gateway of a process's default route. Undefined: it has none, or the process has ended. */
export type DefaultGateway = (pid: number) => Promise<string | undefined>;

/**
 * The engine binds the ports in the network that has the default route. A container may have replaced that route. Then
 * the first network by name is the best guess. Undefined: the container has no ports.
 */
export async function publisherOf(
  { isRunning, published }: AttachedContainer,
  defaultGateway: DefaultGateway | undefined,
): Promise<Publisher | undefined> {
  if (!published) return undefined;
  const { pid, bindings, addresses } = published;
  if (!isRunning || addresses.length === 1) return { isRunning, bindings, ips: addresses.map(({ ip }) => ip) };
  const routed = addresses.filter(({ gateway }) => gateway !== "");
  const route = await defaultGateway?.(pid);
  const address = routed.find(({ gateway }) => gateway === route) ?? routed[0];
  return { isRunning, bindings, ips: address ? [address.ip] : [] };
}

/** Reads `/proc/PID/net/route`, which has addresses as hexadecimal numbers in the processor's byte order. */
export function defaultGatewayIn(routes: string, isLittleEndian: boolean): string | undefined {
  // The default route has the destination and the mask 00000000. Its third column is the gateway, such as `010011AC`.
  const [, hex] = /^\S+\t0{8}\t([0-9A-F]{8})\t(?:\S+\t){4}0{8}\t/m.exec(routes) ?? [];
  const bytes = hex?.match(/../g)?.map((byte) => Number.parseInt(byte, 16));
  return (isLittleEndian ? bytes?.reverse() : bytes)?.join(".");
}
