// Holds the references to the pooled buffers that one QUIC endpoint of the native core has borrowed: payloads
// that it sends, and a stock of empty buffers into which its thread receives.
//
// The stock follows the traffic. Each piece that arrives adds one buffer of its size, and the core returns
// those that it has not needed for a second. Without a fitting buffer, the main thread copies the piece.
//
// Invariant:
//   B1. A buffer keeps its reference in `bodyBuffers` until the core has reported its ticket.

import { present } from '../../../base/core/assert.ts';
import { bodyBuffers } from '../../../base/core/buffer-pool.ts';
import { KIB, MIB } from '../../../base/core/limits.ts';
import { TransientMap } from '../../../base/core/transient.ts';

const STOCK_BYTES_MAX = 16 * MIB;
/** A shorter piece is copied, which costs less than a loan. */
const STOCKED_BYTES_MIN = 48 * KIB;

interface Loan {
  readonly bytes: Uint8Array;
  readonly onEnd: () => void;
}

export class LentBuffers {
  /** By ticket. */
  readonly #loans = new TransientMap<number, Loan>();
  readonly #addToStock: (buffer: Uint8Array) => number;
  #stockBytes = 0;

  /** `addToStock` lends an empty buffer to the core, and returns its ticket. */
  constructor(addToStock: (buffer: Uint8Array) => number) {
    this.#addToStock = addToStock;
  }

  /** Takes a reference to bytes that the core has borrowed. */
  add(ticket: number, bytes: Uint8Array, onEnd: () => void): void {
    bodyBuffers.share(bytes);
    this.#loans.set(ticket, { bytes, onEnd });
  }

  /** Called for each piece that has arrived. */
  restock(pieceBytes: number): void {
    const sizeBytes = 2 ** Math.ceil(Math.log2(pieceBytes));
    if (pieceBytes < STOCKED_BYTES_MIN || this.#stockBytes + sizeBytes > STOCK_BYTES_MAX) return;
    const bytes = bodyBuffers.take(sizeBytes);
    this.#stockBytes += sizeBytes;
    this.#loans.set(this.#addToStock(bytes), { bytes, onEnd: () => (this.#stockBytes -= sizeBytes) });
  }

  /** Ends a loan. The caller gets the reference to its buffer. */
  end(ticket: number): Uint8Array {
    const { bytes, onEnd } = present(this.#loans.get(ticket), 'the loan of a ticket');
    this.#loans.delete(ticket);
    onEnd();
    return bytes;
  }
}
