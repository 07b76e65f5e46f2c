// Lets `toEqual` and its relatives recognize equal bytes at once. Jest compares them as properties, which takes
// seconds for each MiB. It still judges and reports every pair that differs.

import { expect } from '@jest/globals';

function areEqualBytes(one: unknown, other: unknown): true | undefined {
  if (!(one instanceof Uint8Array && other instanceof Uint8Array)) return undefined;
  return (one.constructor === other.constructor && Buffer.compare(one, other) === 0) || undefined;
}

expect.addEqualityTesters([areEqualBytes]);
