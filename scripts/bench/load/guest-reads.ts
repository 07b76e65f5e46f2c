// Makes the ranged GETs with which Viperblock reads a guest's encrypted disk.

import { randomInt, randomUUID } from 'node:crypto';
import { present } from '../../../src/base/core/assert.ts';
import type { ByteRange } from '../../../src/base/core/body.ts';

/** `block`: single blocks of 4 KiB at random places. `boot`: the lengths that a starting guest reads. */
export type GuestMix = 'block' | 'boot';

/** A block of 4 KiB with its authentication tag. */
const BLOCK_BYTES = 4112;
const CHUNK_HEADER_BYTES = 10;
const CHUNK_BLOCKS = 1024;
export const CHUNK_BYTES = CHUNK_HEADER_BYTES + CHUNK_BLOCKS * BLOCK_BYTES;

/** As in a cold boot under Viperblock 1.29, the median is 12 blocks, the mean 16 and the maximum 32. */
const BLOCKS_OF: Readonly<Record<GuestMix, readonly number[]>> = {
  block: [1],
  boot: [1, 2, 4, 8, 12, 12, 24, 32, 32, 32],
};

export const GUEST_QUERY = [['x-id', 'GetObject']] as const;

/** The SDK sends this header without signing it. */
export const GUEST_USER_AGENT =
  'User-Agent: aws-sdk-go-v2/1.49.1 ua/2.1 os/linux lang/go#1.27.5 md/GOOS#linux md/GOARCH#amd64 api/s3#1.118.0\r\n';

export function guestRange(mix: GuestMix): ByteRange {
  const lengths = BLOCKS_OF[mix];
  const blocks = present(lengths[randomInt(lengths.length)], 'a length of the mix');
  const start = CHUNK_HEADER_BYTES + BLOCK_BYTES * randomInt(CHUNK_BLOCKS - blocks + 1);
  return { start, end: start + blocks * BLOCK_BYTES };
}

/** The headers that the SDK signs. They differ for each request, and so does its signature. */
export function guestHeaders({ start, end }: ByteRange): Record<string, string> {
  return {
    'accept-encoding': 'identity',
    'amz-sdk-invocation-id': randomUUID(),
    'amz-sdk-request': 'attempt=1; max=3',
    range: `bytes=${start}-${end - 1}`,
  };
}
