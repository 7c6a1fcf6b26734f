// The system calls that Node lacks. koffi is loaded at the first use, so a node that needs none saves its memory.

import { getSystemErrorMessage, getSystemErrorName } from "node:util";

/** Each call blocks this thread, and throws an error with a `code` if it fails. */
export interface Libc {
  readonly setns: (fd: number, type: number) => number;
  readonly socket: (family: number, type: number, protocol: number) => number;
  readonly connect: (fd: number, address: Uint8Array, length: number) => number;
  readonly setsockopt: (fd: number, level: number, name: number, value: Int32Array, length: number) => number;
}

/** Linux's numbers, which are the same on x86-64 and arm64. */
export const linux = {
  AF_INET: 2,
  AF_INET6: 10,
  CLONE_NEWNET: 0x4000_0000,
  IPPROTO_IPV6: 41,
  IPPROTO_UDP: 17,
  IPV6_CHECKSUM: 7,
  SO_LINGER: 13,
  SOCK_CLOEXEC: 0x8_0000,
  SOCK_NONBLOCK: 0x800,
  SOCK_RAW: 3,
  SOL_SOCKET: 1,
} as const;

let loaded: Libc | undefined;

/** Rejects if the addon cannot be loaded. The next call then tries again. */
export async function loadLibc(): Promise<Libc> {
  if (loaded) return loaded;
  const { default: koffi } = await import("koffi");
  // The C library that this process already has, whether glibc or musl.
  const library = koffi.load(null);
  const declare = (name: keyof Libc, ...parameters: string[]) => {
    const call = library.func(name, "int", parameters);
    return (...values: unknown[]): number => {
      const result = call(...values) as number;
      if (result >= 0) return result;
      const errno = -koffi.errno();
      throw Object.assign(new Error(`${name}: ${getSystemErrorMessage(errno)}`), { code: getSystemErrorName(errno) });
    };
  };
  return (loaded ??= {
    setns: declare("setns", "int", "int"),
    socket: declare("socket", "int", "int", "int"),
    connect: declare("connect", "int", "const void *", "uint32_t"),
    setsockopt: declare("setsockopt", "int", "int", "int", "const void *", "uint32_t"),
  });
}
