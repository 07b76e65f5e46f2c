// Finds a node that answers, so that a request is not sent to a silent member of the queue group.
//
// A probe is an empty request on the general subject of an operation. The node that receives it names the
// suffix with which that subject reaches it alone (docs/internals/decisions/0055-silent-nodes.md).
//
// Invariants:
//   1. A probe never runs an operation. Earlier releases refuse the version in its `S3-Accept`.
//   2. A suffix is used only after a probe has reached its subject, which NATS permissions or imports may
//      not allow.

import { errorCodeOf } from '../../base/core/errors.ts';
import { lagFree, type Clock } from '../../base/platform/clock.ts';
import { settled } from '../../base/platform/task.ts';
import { isS3Error } from '../../contracts/s3-errors.ts';
import { CONFIRM_TIMEOUT_MS } from '../bus/body/send-paths.ts';
import type { Bus } from '../bus/connection.ts';
import { hedged } from '../bus/hedged.ts';
import { isEmbeddedServer } from '../bus/logins/access-key-login.ts';
import { CUT_OFF, HEADER, PROBE, singleHeader, withSuffix } from '../bus/rpc/envelope.ts';
import type { BusMessage, ReplyInbox } from '../bus/rpc/reply-inbox.ts';
import { PendingExchange } from './pending-exchange.ts';

export interface LocatedNode {
  readonly suffix: string;
  readonly writeToken: string | undefined;
  /** The node is not in the queue group. A plain probe gets no such answer. */
  readonly hasLeft: boolean;
  /** The node is ready, and beside the server that the probe has named. */
  readonly isNear: boolean;
}

const UNKNOWN_VERSION = '{"v":0}';
const SUFFIX = /^[0-9a-f]{1,64}$/;
const ENDS_IN_SUFFIX = /-[0-9a-f]{24}$/;
const LOST_AFTER_MS = 3_000;
/** For this long after a lost probe or request, reads too are sent only to a node that has answered. */
const CAUTION_MS = 30_000;
/** Meanwhile each search sends this many probes at once, and reads share its result for a moment. */
const PROBES_AT_ONCE = 3;
const SHARED_MS = 250;
const SEARCH_PROBES = 16;
const SERVER_CHECK_MS = 400;
const CONFIRMED_MAX = 1_000;
/** After an answer of an earlier release or an unreachable suffix, no probe is sent for this long. */
const UNSUPPORTED_MS = 5_000;

/** The suffix that a heartbeat, an offer of a stream or the answer to a probe names. */
export function suffixIn({ headers }: BusMessage): string | undefined {
  const suffix = headers?.get(HEADER.node) ?? '';
  return SUFFIX.test(suffix) ? suffix : undefined;
}

export class NodeLocator {
  readonly #inbox: ReplyInbox;
  readonly #bus: Bus;
  readonly #clock: Clock;
  readonly #shared = new Map<string, { untilMs: number; node: Promise<LocatedNode | undefined> }>();
  readonly #confirmed = new Set<string>();
  readonly close: () => void;
  #cautiousUntilMs = -Infinity;
  #checkedServerMs = -Infinity;
  #unsupportedUntilMs = -Infinity;

  constructor(inbox: ReplyInbox, bus: Bus) {
    this.#inbox = inbox;
    this.#bus = bus;
    this.#clock = bus.clock;
    // The permissions of this NATS user list single operations.
    this.close = bus.control.onRefusedPublish((subject) => {
      if (ENDS_IN_SUFFIX.test(subject)) this.#unsupportedUntilMs = Infinity;
    });
  }

  /** Whether a node was silent lately. */
  get isCautious(): boolean {
    return this.#clock.monotonicMs() < this.#cautiousUntilMs;
  }

  /** Whether NATS permissions allow only the general subjects. */
  get isForbidden(): boolean {
    return this.#unsupportedUntilMs === Infinity;
  }

  noteSilence(): void {
    this.#cautiousUntilMs = this.#clock.monotonicMs() + CAUTION_MS;
  }

  /**
   * Undefined if requests have to use the general subject. Rejects like a request that no node answers. With
   * `server`, the node may be used only if it is near.
   */
  locate(subject: string, server?: string): Promise<LocatedNode | undefined> {
    if (this.#clock.monotonicMs() < this.#unsupportedUntilMs) return Promise.resolve(undefined);
    let sent = 0;
    const send = (): Promise<LocatedNode | undefined> => {
      sent += 1;
      // The first probe has the timeout of a request, which ends the search.
      const probing =
        sent === 1
          ? this.#probe(subject, undefined, PROBE.plain, server)
          : new Promise<LocatedNode | undefined>((resolve) =>
              this.ask(subject, PROBE.plain, resolve, server),
            );
      return probing.then(
        (node) => node && (server === undefined || node.isNear ? this.#confirm(subject, node) : node),
      );
    };
    const length = this.isCautious ? PROBES_AT_ONCE : 1;
    return hedged(this.#clock, () => Promise.race(Array.from({ length }, send)));
  }

  /** The suffix of a ready node beside the NATS server with that id, if one is found. */
  async findNear(subject: string, server: string): Promise<string | undefined> {
    for (let sent = 0; sent < SEARCH_PROBES; sent += 1) {
      const node = await this.locate(subject, server);
      if (node === undefined || node.isNear) return node?.suffix;
    }
    return undefined;
  }

  /** Like `locate`, for requests that need no token of their own. */
  locateShared(subject: string): Promise<LocatedNode | undefined> {
    const nowMs = lagFree(this.#clock).monotonicMs();
    const known = this.#shared.get(subject);
    if (known !== undefined && nowMs < known.untilMs) return known.node;
    const node = this.locate(subject);
    this.#shared.set(subject, { untilMs: nowMs + SHARED_MS, node });
    // The callers report the failure, and search again.
    node.catch(() => this.#shared.delete(subject));
    return node;
  }

  /** Sends one probe, and calls `onAnswer` if a node answers it. */
  ask(
    subject: string,
    kind: string,
    onAnswer: (node: LocatedNode | undefined) => void,
    server?: string,
  ): void {
    this.#checkServer(subject);
    this.#probe(subject, LOST_AFTER_MS, kind, server).then(onAnswer, (error: unknown) => {
      // Any other failure is one of the connection or the subject, which the caller's request meets too.
      if (errorCodeOf(error) === 'peer-stalled') this.noteSilence();
    });
  }

  /** Resolves when everything that was sent to the subject of one node has arrived. */
  ping(subject: string): Promise<unknown> {
    return this.#probe(subject, CONFIRM_TIMEOUT_MS, PROBE.waiting);
  }

  /** Asks one node whether it is still ready, and beside `server`. */
  probeNear(subject: string, server: string, timeoutMs: number): Promise<LocatedNode | undefined> {
    return this.#probe(subject, timeoutMs, PROBE.near, server);
  }

  /** Leaves an embedded server whose node says that it is cut off from the others. */
  #checkServer(subject: string): void {
    const { nats } = this.#bus.control;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#checkedServerMs < SERVER_CHECK_MS || !isEmbeddedServer(nats.info)) return;
    this.#checkedServerMs = nowMs;
    // A login has a prefix of its own.
    const prefix =
      this.#bus.control.login === undefined ? 's3.' : subject.slice(0, subject.lastIndexOf('.') + 1);
    const options = { silenceTimeoutMs: SERVER_CHECK_MS };
    const asking = new PendingExchange(
      this.#inbox,
      prefix + CUT_OFF,
      singleHeader(HEADER.probe, PROBE.plain),
      options,
    );
    const leaving = asking.send('').then((answer) => {
      if (answer.string() === nats.info?.server_name) this.#bus.leaveServer();
    });
    settled(leaving, 'only a node that is cut off answers');
  }

  async #confirm(subject: string, node: LocatedNode): Promise<LocatedNode | undefined> {
    const own = withSuffix(subject, node.suffix);
    if (this.#confirmed.has(own)) return node;
    try {
      await this.#probe(own, undefined);
    } catch (error) {
      if (errorCodeOf(error) !== 'peer-rejected' && !isS3Error(error)) throw error;
      this.#noteUnsupported();
      return undefined;
    }
    if (this.#confirmed.size >= CONFIRMED_MAX) this.#confirmed.clear();
    this.#confirmed.add(own);
    return node;
  }

  #noteUnsupported(): void {
    this.#unsupportedUntilMs = Math.max(this.#unsupportedUntilMs, this.#clock.monotonicMs() + UNSUPPORTED_MS);
  }

  async #probe(
    subject: string,
    silenceTimeoutMs: number | undefined,
    kind: string = PROBE.plain,
    server?: string,
  ): Promise<LocatedNode | undefined> {
    const headers = singleHeader(HEADER.probe, kind);
    headers.append(HEADER.accept, UNKNOWN_VERSION);
    if (server !== undefined) headers.append(HEADER.near, server);
    const answer = await new PendingExchange(this.#inbox, subject, headers, { silenceTimeoutMs }).send('');
    if (answer.headers?.has(HEADER.probe) !== true) {
      this.#noteUnsupported();
      return undefined;
    }
    const [suffix, token] = [suffixIn(answer), answer.headers.get(HEADER.writeToken)];
    const hasLeft = answer.headers.get(HEADER.probe) === PROBE.left;
    return suffix === undefined
      ? undefined
      : {
          suffix,
          hasLeft,
          isNear: answer.headers.has(HEADER.near),
          writeToken: token === '' ? undefined : token,
        };
  }
}
