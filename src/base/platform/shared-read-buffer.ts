// Makes a socket read into one buffer that all such sockets of the thread share. Node.js otherwise allocates
// memory for every read, and V8 runs a full garbage collection for every 64 MiB of it.
//
// The option `onread` of a socket does the same, but Node.js ignores it for TLS that begins on an open
// connection, as that of NATS does. This file therefore sets the three private members behind that option.

import type { Socket } from 'node:net';

const BUFFER_BYTES = 256 * 1024;
let shared: Buffer | undefined;

interface PrivateMembers extends Record<symbol, unknown> {
  readonly _handle?: { readonly useUserBuffer?: (buffer: Buffer) => void } | null;
}

/**
 * The bytes of the socket's `data` events are valid only during the event from now on. A version of Node.js
 * that lacks those members keeps allocating, which is slower but equivalent.
 */
export function useSharedReadBuffer(socket: Socket): void {
  const members = socket as unknown as PrivateMembers;
  const symbols = Object.getOwnPropertySymbols(socket);
  const [bufferKey, callbackKey] = ['kBuffer', 'kBufferCb'].map((name) =>
    symbols.find(({ description }) => description === name),
  );
  if (bufferKey === undefined || callbackKey === undefined || members._handle?.useUserBuffer === undefined)
    return;
  const buffer = (shared ??= Buffer.allocUnsafeSlow(BUFFER_BYTES));
  members[bufferKey] = buffer;
  members[callbackKey] = (lengthBytes: number): void =>
    void socket.emit('data', buffer.subarray(0, lengthBytes));
  members._handle.useUserBuffer(buffer);
}
