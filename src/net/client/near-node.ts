// Keeps the calls of a client with the node on its own machine, so that they cross no link
// (docs/reference/availability.md#the-near-node). go/near.go is the same algorithm.
//
// Invariants:
//   1. The node is found on the general subject of each operation, and is left once NATS refuses that.
//   2. Only a call that can be repeated or cancelled is sent without a probe. No token is used twice.
//   3. A node that is not ready, fails or is overloaded loses the calls to the queue group.

import { errorCodeOf } from '../../base/core/errors.ts';
import { settledWithin, type Clock } from '../../base/platform/clock.ts';
import { settled } from '../../base/platform/task.ts';
import type { Bus, BusConnection } from '../bus/connection.ts';
import { HEADER, withSuffix } from '../bus/rpc/envelope.ts';
import type { BusMessage } from '../bus/rpc/reply-inbox.ts';
import type { NodeLocator } from './node-locator.ts';

/** For this long, a reply counts as the answer to a probe. Nodes check their readiness as often. */
const FRESH_MS = 250;
/** How long a call waits for the first search, and for a probe. */
const WAIT_MS = 1_000;
const SEARCH_PAUSE_MS = 2_000;

type CallKind = 'read' | 'cancellable' | 'other';

export interface NearRoute {
  readonly suffix: string;
  readonly writeToken: string | undefined;
  readonly near: {
    /** The value of `S3-Near`. */
    readonly server: string;
    /** Also leaves the node if the caller gives up, because it may hang for longer than any caller waits. */
    readonly follow: (reply: Promise<BusMessage>) => void;
    readonly leave: () => void;
  };
}

/** What is known about the near node of one operation. */
interface Known {
  readonly server: string;
  suffix?: string | undefined;
  firstSearch?: Promise<unknown> | undefined;
  searchAtMs: number;
  freshUntilMs: number;
  /** Unused tokens, the newest last. There is at most one for each concurrent write. */
  tokens: { readonly token: string; readonly freshUntilMs: number }[];
}

export class NearNode {
  readonly #locator: NodeLocator;
  readonly #connection: BusConnection;
  readonly #clock: Clock;
  readonly #known = new Map<string, Known>();

  constructor(locator: NodeLocator, bus: Bus) {
    this.#locator = locator;
    this.#connection = bus.control;
    this.#clock = bus.clock;
  }

  /** Undefined if the call has to go to the queue group. */
  async route(subject: string, kind: CallKind): Promise<NearRoute | undefined> {
    const server = this.#connection.localServer;
    if (server === undefined || this.#locator.isForbidden) return undefined;
    const known = this.#knownOf(subject, server);
    if (known.firstSearch !== undefined) await known.firstSearch;
    const { suffix } = known;
    if (suffix === undefined) return undefined;
    const answer = this.#recall(known, kind) ?? (await this.#probe(known, withSuffix(subject, suffix)));
    const leave = (): void => this.#leave(known);
    const follow = (reply: Promise<BusMessage>): void =>
      void reply.then((msg) => this.#noteReply(known, kind, msg), leave);
    return answer && { suffix, writeToken: answer.writeToken, near: { server, follow, leave } };
  }

  /** Starts a search if one is due. Calls wait only for the first, because no node may be near. */
  #knownOf(subject: string, server: string): Known {
    const known = this.#known.get(subject);
    if (known?.server === server) {
      if (this.#clock.monotonicMs() < known.searchAtMs) return known;
      if (known.suffix !== undefined) this.#checkPermission(subject, known);
      else settled(this.#search(subject, known), 'the calls meet the same failure, and report it');
      return known;
    }
    const added: Known = { server, searchAtMs: Infinity, freshUntilMs: -Infinity, tokens: [] };
    const waiting = settledWithin(this.#clock, WAIT_MS, this.#search(subject, added));
    added.firstSearch = waiting.then(() => (added.firstSearch = undefined));
    this.#known.set(subject, added);
    return added;
  }

  async #search(subject: string, known: Known): Promise<void> {
    known.searchAtMs = Infinity;
    try {
      known.suffix = await this.#locator.findNear(subject, known.server);
    } finally {
      known.searchAtMs = this.#clock.monotonicMs() + SEARCH_PAUSE_MS;
    }
  }

  #checkPermission(subject: string, known: Known): void {
    known.searchAtMs = this.#clock.monotonicMs() + SEARCH_PAUSE_MS;
    // The next call then meets the same failure, and reports it.
    this.#locator.locate(subject, known.server).catch(() => this.#leave(known));
  }

  #recall(known: Known, kind: CallKind): Pick<NearRoute, 'writeToken'> | undefined {
    const nowMs = this.#clock.monotonicMs();
    if (kind === 'other') return undefined;
    if (kind === 'read') return nowMs < known.freshUntilMs ? { writeToken: undefined } : undefined;
    const newest = known.tokens.pop();
    if (newest !== undefined && nowMs < newest.freshUntilMs) return { writeToken: newest.token };
    known.tokens = [];
    return undefined;
  }

  async #probe(known: Known, subject: string): Promise<Pick<NearRoute, 'writeToken'> | undefined> {
    try {
      const node = await this.#locator.probeNear(subject, known.server, WAIT_MS);
      if (node?.isNear === true) return node;
    } catch (error) {
      // After any other failure, the queue group serves the call or reports the cause.
      if (errorCodeOf(error) === 'store-closed') throw error;
      if (errorCodeOf(error) === 'peer-stalled') this.#locator.noteSilence();
    }
    this.#leave(known);
    return undefined;
  }

  #noteReply(known: Known, kind: CallKind, reply: BusMessage): void {
    if (reply.headers?.has(HEADER.near) !== true) {
      this.#leave(known);
      return;
    }
    known.freshUntilMs = this.#clock.monotonicMs() + FRESH_MS;
    const token = kind === 'cancellable' ? reply.headers.get(HEADER.writeToken) : '';
    if (token !== '') known.tokens.push({ token, freshUntilMs: known.freshUntilMs });
  }

  #leave(known: Known): void {
    if (known.suffix === undefined) return;
    known.suffix = undefined;
    known.searchAtMs = this.#clock.monotonicMs() + SEARCH_PAUSE_MS;
  }
}
