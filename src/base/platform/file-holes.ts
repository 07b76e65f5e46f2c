// The system calls for holes in files. Node.js has none, so without the native core they answer as a file
// system without holes does. A negative result is an error number.

import { constants } from 'node:os';
import { nativeCore } from '../native/addon.ts';

/** Resolves with 0 when the bytes are free. */
export async function punchHole(descriptor: number, position: number, lengthBytes: number): Promise<number> {
  return nativeCore?.punchHole(descriptor, position, lengthBytes) ?? -constants.errno.ENOTSUP;
}

/** Resolves with 1 or 0. */
export async function isInHole(descriptor: number, position: number): Promise<number> {
  return nativeCore?.isInHole(descriptor, position) ?? -constants.errno.ENOTSUP;
}
