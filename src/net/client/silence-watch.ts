// Tells a call that its node has gone silent, so that it can continue on another one.
//
// Invariants:
//   1. A node counts as silent only if it has sent nothing for a while after another node answered a probe.
//      A node that is the only one, or is as slow as the others, therefore never does.
//   2. The calls of one operation share their probes, so their number does not grow with that of the calls.
//   3. What a node sends for any call counts for all, unless it says that it has left the queue group.

import { PredastoreError } from '../../base/core/errors.ts';
import { getOrCreate } from '../../base/core/maps.ts';
import { lagFree, type Clock, type TimeoutClock } from '../../base/platform/clock.ts';
import { PROBE, SUFFIX_NODE_CHARS, withSuffix } from '../bus/rpc/envelope.ts';
import { Sweep } from '../bus/sweep.ts';
import type { LocatedNode, NodeLocator } from './node-locator.ts';

const TICK_MS = 250;
/** How long a node must stay silent after another has answered, by what it costs to be wrong. */
export const CONFIRM_MS = { repeatable: 1_000, failing: 2_750 } as const;
/** After this much silence the client probes the node of the call, and a tick later any node. */
const PROBE_AFTER_MS = 1_000;
const FORGET_AFTER_MS = 60_000;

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
  /** Undefined for a call that is never given up, and only shows that its node works. */
  readonly confirmMs: number | undefined;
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
  /** When the call last moved, or its node answered a probe. */
  movedMs: number;
  /** When its node last sent anything. */
  signMs: number;
  /** When another node first answered after `signMs`. */
  otherAnsweredMs: number | undefined;
}

interface HeardNode {
  signMs: number;
  hasLeft: boolean;
}

const unheardNode = (): HeardNode => ({ signMs: -Infinity, hasLeft: false });

export class SilenceWatch {
  readonly #locator: NodeLocator;
  readonly #clock: TimeoutClock;
  readonly #entries = new Set<Entry>();
  readonly #nodes = new Map<string, HeardNode>();
  readonly #sweep: Sweep;

  constructor(locator: NodeLocator, clock: Clock) {
    this.#locator = locator;
    this.#clock = lagFree(clock);
    this.#sweep = new Sweep(this.#clock, TICK_MS, (nowMs) => this.#check(nowMs));
  }

  watch(call: Watched): WatchedCall {
    const signMs = this.#clock.monotonicMs();
    const entry = {
      call,
      progress: 0,
      suffix: call.suffix,
      movedMs: signMs,
      signMs,
      otherAnsweredMs: undefined,
    };
    this.#entries.add(entry);
    this.#sweep.start();
    return { noteSign: (named) => this.#noteSign(entry, named), end: () => this.#entries.delete(entry) };
  }

  #noteSign(entry: Entry, suffix: string | undefined): void {
    entry.suffix ??= suffix;
    entry.signMs = this.#clock.monotonicMs();
    entry.movedMs = entry.signMs;
    entry.otherAnsweredMs = undefined;
    if (entry.suffix !== undefined) this.#nodeOf(entry.suffix).signMs = entry.signMs;
  }

  #nodeOf(suffix: string): HeardNode {
    return getOrCreate(this.#nodes, suffix.slice(0, SUFFIX_NODE_CHARS), unheardNode);
  }

  #gatherSigns(nowMs: number): void {
    for (const entry of this.#entries) {
      const progress = entry.call.progress();
      if (progress !== entry.progress || this.#locator.isForbidden) this.#noteSign(entry, undefined);
      entry.progress = progress;
    }
    for (const entry of this.#entries) {
      const node = entry.suffix === undefined ? undefined : this.#nodeOf(entry.suffix);
      if (node === undefined || node.hasLeft || node.signMs <= entry.signMs) continue;
      entry.signMs = node.signMs;
      entry.otherAnsweredMs = undefined;
    }
    for (const [id, { signMs }] of this.#nodes) if (nowMs - signMs > FORGET_AFTER_MS) this.#nodes.delete(id);
  }

  #check(nowMs: number): boolean {
    this.#gatherSigns(nowMs);
    const probes = new Map<string, string>();
    for (const entry of this.#entries) {
      const { subject, confirmMs, onSilent } = entry.call;
      const { suffix, movedMs, signMs, otherAnsweredMs } = entry;
      if (confirmMs === undefined) continue;
      if (otherAnsweredMs !== undefined && nowMs - otherAnsweredMs >= confirmMs) {
        this.#entries.delete(entry);
        this.#locator.noteSilence();
        onSilent(new NodeSilentError());
        continue;
      }
      if (nowMs - movedMs >= PROBE_AFTER_MS && suffix !== undefined)
        probes.set(withSuffix(subject, suffix), subject);
      if (nowMs - signMs >= PROBE_AFTER_MS + TICK_MS && otherAnsweredMs === undefined)
        probes.set(subject, subject);
    }
    for (const [probed, subject] of probes) this.#probe(probed, subject, nowMs);
    return this.#entries.size > 0;
  }

  #probe(probed: string, subject: string, nowMs: number): void {
    this.#locator.ask(probed, PROBE.waiting, (node) => {
      if (node !== undefined) this.#noteAnswer(subject, node, nowMs);
    });
  }

  #noteAnswer(subject: string, { suffix, hasLeft }: LocatedNode, askedMs: number): void {
    this.#nodeOf(suffix).hasLeft = hasLeft;
    if (hasLeft) return;
    for (const entry of this.#entries) {
      if (entry.call.subject !== subject) continue;
      if (entry.suffix === suffix) this.#noteSign(entry, suffix);
      else if (askedMs - entry.signMs >= PROBE_AFTER_MS) entry.otherAnsweredMs ??= this.#clock.monotonicMs();
    }
  }
}
