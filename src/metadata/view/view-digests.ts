// Remembers the digest of the view at its most recent stream positions.
//
// Nodes write their views in different batches, so they are rarely at the same position at the same moment.
// With this history each can tell what its digest was at a position that another node asks about.

import { SUM_MODULUS } from '../rows/row-groups.ts';
import { RECORD_TABLES, type TableName } from '../rows/view-tables.ts';

/** Several seconds of commits at the highest rate; a question is answered within two. */
const POSITIONS = 32_768;

/** The digest of a view is the sum of the checksums of all its records. */
export function digestOf(sumOf: (table: TableName) => number): number {
  let digest = 0;
  for (const table of RECORD_TABLES) digest += sumOf(table);
  return digest % SUM_MODULUS;
}

export class ViewDigests {
  /** Pairs of position and digest, in a ring. */
  readonly #ring = new Float64Array(2 * POSITIONS);

  add(position: number, digest: number): void {
    const at = 2 * (position % POSITIONS);
    this.#ring[at] = position;
    this.#ring[at + 1] = digest;
  }

  at(position: number): number | undefined {
    const at = 2 * (position % POSITIONS);
    return this.#ring[at] === position ? this.#ring[at + 1] : undefined;
  }

  clear(): void {
    this.#ring.fill(0);
  }
}
