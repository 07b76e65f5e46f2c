// Reserves ports and loopback addresses, so that test files that run at the same time never share one.

import { randomInt } from 'node:crypto';
import { createServer } from 'node:net';

/** Tests and scripts with fixed addresses use a second byte below this range. */
const SECOND_BYTES = { least: 50, limit: 250 };

/**
 * Takes a name for the life of this process. Returns false if it is taken. A socket in Linux's abstract
 * namespace is a lock that ends with the process and leaves no file.
 */
export function reserve(name: string): boolean {
  if (process.platform !== 'linux') return true;
  const lock = createServer().unref();
  lock.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code !== 'EADDRINUSE') throw error;
  });
  // Node.js binds a socket path at once, and only its events come later.
  return lock.listen({ path: `\0predastore-test-${name}`, exclusive: true }).listening;
}

/** The first three bytes of loopback addresses that no other test is given while this process runs. */
export function reserveNetwork(): string {
  for (;;) {
    const network = `127.${randomInt(SECOND_BYTES.least, SECOND_BYTES.limit)}.${randomInt(1, 250)}`;
    if (reserve(`network-${network}`)) return network;
  }
}
