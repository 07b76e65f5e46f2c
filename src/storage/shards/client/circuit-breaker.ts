// The circuit breaker of one remote node: a state machine without clock or I/O that decides whether
// operations may be sent to the node.
//
//   up ──(open fails, or two stalls in a row)──▶ down ──(probe answered)──▶ suspect ──(any answer)──▶ up
//                                                 ▲                            │
//                                                 └───(open fails, or stall)───┘
//
// Invariants:
//   B1. `down` admits no operation, `suspect` one at a time, and `up` all.
//   B2. Only an answered probe or a restart after a graceful shutdown ends `down`. A late reply to an old
//       operation does not.

import type { NodeCondition } from '../shard-client.ts';

/** A single stall may be one slow disk write; two in a row indicate a node that hangs. */
const STALLS_MAX = 2;

export type BreakerDecision = 'free' | 'trial' | 'refused';

export class CircuitBreaker {
  readonly #onChange: (condition: NodeCondition) => void;
  #condition: NodeCondition = 'up';
  #stalls = 0;
  #trialRuns = false;

  constructor(onChange: (condition: NodeCondition) => void) {
    this.#onChange = onChange;
  }

  get condition(): NodeCondition {
    return this.#condition;
  }

  /** Whether `admit` would refuse now. */
  get refuses(): boolean {
    return this.#condition === 'down' || this.#trialRuns;
  }

  /**
   * Asks for permission. A caller that gets `trial` calls `trialEnded` when the operation is over, however it
   * ended.
   */
  admit(): BreakerDecision {
    if (this.#condition === 'up') return 'free';
    if (this.refuses) return 'refused';
    this.#trialRuns = true;
    return 'trial';
  }

  trialEnded(): void {
    this.#trialRuns = false;
  }

  /** The node answered an operation, possibly with an error. */
  answered(): void {
    if (this.#condition === 'down') return;
    this.#stalls = 0;
    this.#become('up');
  }

  probeAnswered(): void {
    // A ping touches no disk, so it does not reset the count of stalls.
    if (this.#condition === 'up') return;
    this.#stalls = 0;
    this.#become(this.#condition === 'down' ? 'suspect' : 'up');
  }

  /** The node announced its shutdown earlier and has now announced its restart. */
  restarted(): void {
    this.#stalls = 0;
    this.#become('up');
  }

  /** No connection or stream could be opened, or a probe failed. */
  unreachable(): void {
    this.#become('down');
  }

  /** An operation made no progress. Returns whether the node is now `down`. */
  stalled(): boolean {
    this.#stalls += 1;
    if (this.#condition !== 'up' || this.#stalls >= STALLS_MAX) this.#become('down');
    return this.#condition === 'down';
  }

  #become(condition: NodeCondition): void {
    if (condition === this.#condition) return;
    this.#condition = condition;
    this.#trialRuns = false;
    this.#onChange(condition);
  }
}
