// Connects to a name that has several addresses, of which the server may listen at only one.

import { present } from '../../../base/core/assert.ts';
import type { Clock } from '../../../base/platform/clock.ts';

/** How long an address of a name has before the next one is tried too. */
const NEXT_ADDRESS_MS = 250;

/** Tries the addresses one shortly after the other, and keeps the first connection (RFC 8305). */
export async function firstConnection<Connection extends { abort(): void }>(
  addresses: readonly [string, ...string[]],
  clock: Clock,
  dial: (ip: string) => Promise<Connection>,
): Promise<Connection> {
  if (addresses.length === 1) return await dial(addresses[0]);
  let winner: Connection | undefined;
  const attempt = async (ip: string, index: number): Promise<Connection> => {
    if (index > 0) await clock.sleep(index * NEXT_ADDRESS_MS);
    if (winner !== undefined) return winner;
    const connection = await dial(ip);
    winner ??= connection;
    if (winner !== connection) connection.abort();
    return winner;
  };
  const attempts = addresses.map(attempt);
  // If all fail, the first one says why.
  return await Promise.any(attempts).catch(() => present(attempts[0], 'an address'));
}
