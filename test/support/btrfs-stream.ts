// Writes streams of `btrfs send`, version 1, with paths that the kernel would never send.

type Command = readonly ["subvolume" | "file", path: string] | readonly ["link", path: string, target: string];

const codes = { subvolume: 1, file: 3, link: 8, end: 21 } as const;
const attributes = { uuid: 1, transaction: 2, inode: 3, path: 15, target: 17 } as const;

export function forgedStream(commands: readonly Command[]): Buffer {
  const encoded = commands.map(([kind, path, target = ""]) => {
    const values = {
      uuid: Buffer.alloc(16, 1),
      transaction: Buffer.alloc(8, 1),
      inode: Buffer.alloc(8, 1),
      path,
      target,
    };
    return commandOf(
      codes[kind],
      Object.entries(attributes).map(([name, type]) => attributeOf(type, values[name as keyof typeof values])),
    );
  });
  return Buffer.concat([Buffer.from("btrfs-stream\0\x01\0\0\0"), ...encoded, commandOf(codes.end, [])]);
}

function attributeOf(type: number, value: string | Buffer): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(4), Buffer.from(value)]);
  bytes.writeUInt16LE(type, 0);
  bytes.writeUInt16LE(bytes.length - 4, 2);
  return bytes;
}

function commandOf(code: number, parts: readonly Buffer[]): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(10), ...parts]);
  bytes.writeUInt32LE(bytes.length - 10, 0);
  bytes.writeUInt16LE(code, 4);
  bytes.writeUInt32LE(crc32c(bytes), 6);
  return bytes;
}

/** Btrfs starts at zero, and does not invert the result. */
function crc32c(bytes: Buffer): number {
  let crc = 0;
  for (const byte of bytes) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f63b78 : 0);
  }
  return crc >>> 0;
}
