// Tells a call that its node has gone silent, so that it can continue on another one.
//
// Invariants:
//   1. A node counts as silent only if it has sent nothing for a while after another node answered a probe.
//      A node that is the only one, or is as slow as the others, therefore never does.
//   2. The calls of one operation share their probes, so their number does not grow with that of the calls.

import { PredastoreError } from '../../base/core/errors.ts';
import { lagFree, type Clock, type TimeoutClock } from '../../base/platform/clock.ts';
import { withSuffix } from '../bus/rpc/envelope.ts';
import { Sweep } from '../bus/sweep.ts';
import type { NodeLocator } from './node-locator.ts';

const TICK_MS = 250;
/** How long a node must stay silent after another has answered, by what it costs to be wrong. */
export const CONFIRM_MS = { repeatable: 1_000, failing: 2_750 } as const;
/** After this much silence the client probes the node of the call, and a tick later any node. */
const PROBE_AFTER_MS = 1_000;

export class NodeSilentError extends PredastoreError {
  constructor() {
    super('peer-stalled', 'the node has stopped answering, while others answer');
  }
}

export interface WatchedCall {
  /** The node has sent something. */
  noteSign(suffix?: string): void;
  end(): void;
}

export interface Watched {
  /** The general subject. */
  readonly subject: string;
  readonly suffix: string | undefined;
  readonly confirmMs: number;
  /** It is called at most once, and not after `end`. */
  readonly onSilent: (error: NodeSilentError) => void;
  /** A number that grows while a body moves. */
  readonly progress: () => number;
}

interface Entry {
  readonly call: Watched;
  progress: number;
  /** Undefined until the node that has the request has named itself. */
  suffix: string | undefined;
  signMs: number;
  /** When another node first answered after `signMs`. */
  otherAnsweredMs: number | undefined;
}

export class SilenceWatch {
  readonly #locator: NodeLocator;
  readonly #clock: TimeoutClock;
  readonly #entries = new Set<Entry>();
  readonly #sweep: Sweep;

  constructor(locator: NodeLocator, clock: Clock) {
    this.#locator = locator;
    this.#clock = lagFree(clock);
    this.#sweep = new Sweep(this.#clock, TICK_MS, (nowMs) => this.#check(nowMs));
  }

  watch(call: Watched): WatchedCall {
    const signMs = this.#clock.monotonicMs();
    const entry = { call, progress: 0, suffix: call.suffix, signMs, otherAnsweredMs: undefined };
    this.#entries.add(entry);
    this.#sweep.start();
    return { noteSign: (named) => this.#noteSign(entry, named), end: () => this.#entries.delete(entry) };
  }

  #noteSign(entry: Entry, suffix: string | undefined): void {
    entry.suffix ??= suffix;
    entry.signMs = this.#clock.monotonicMs();
    entry.otherAnsweredMs = undefined;
  }

  #check(nowMs: number): boolean {
    const probes = new Map<string, string>();
    for (const entry of this.#entries) {
      const { subject, confirmMs, onSilent } = entry.call;
      const progress = entry.call.progress();
      if (progress !== entry.progress || this.#locator.isForbidden) this.#noteSign(entry, undefined);
      entry.progress = progress;
      const { suffix, signMs, otherAnsweredMs } = entry;
      if (otherAnsweredMs !== undefined && nowMs - otherAnsweredMs >= confirmMs) {
        this.#entries.delete(entry);
        this.#locator.noteSilence();
        onSilent(new NodeSilentError());
        continue;
      }
      const quietMs = nowMs - signMs;
      if (quietMs >= PROBE_AFTER_MS && suffix !== undefined) probes.set(withSuffix(subject, suffix), subject);
      if (quietMs >= PROBE_AFTER_MS + TICK_MS && otherAnsweredMs === undefined) probes.set(subject, subject);
    }
    for (const [probed, subject] of probes) this.#probe(probed, subject, nowMs);
    return this.#entries.size > 0;
  }

  #probe(probed: string, subject: string, nowMs: number): void {
    this.#locator.ask(probed, (node) => {
      if (node !== undefined) this.#noteAnswer(subject, node.suffix, nowMs);
    });
  }

  #noteAnswer(subject: string, suffix: string, askedMs: number): void {
    for (const entry of this.#entries) {
      if (entry.call.subject !== subject) continue;
      if (entry.suffix === suffix) this.#noteSign(entry, suffix);
      else if (askedMs - entry.signMs >= PROBE_AFTER_MS) entry.otherAnsweredMs ??= this.#clock.monotonicMs();
    }
  }
}
