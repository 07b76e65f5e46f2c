// Reads a transport stream to its end.

import type { TransportStream } from '../../src/net/transport/transport.ts';

export async function readAll(stream: TransportStream): Promise<Buffer> {
  const parts: Uint8Array[] = [];
  for (let part = await stream.read(); part !== null; part = await stream.read()) parts.push(part);
  return Buffer.concat(parts);
}
