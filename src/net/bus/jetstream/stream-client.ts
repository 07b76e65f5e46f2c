// A client for one JetStream stream. It appends messages conditionally, and reads messages and the stream's
// last sequence from the leader.
//
// The client encodes these requests and classifies every response. It does not retry, because callers set
// their own deadlines. It does not use direct get, which any replica may answer: up to 18 % of such reads
// were stale when measured.
//
// Invariants:
//   1. A response that does not prove an outcome is reported as `unanswered`, never as `conflict` or `none`.
//   2. Only the stream leader answers reads. JetStream guarantees this for STREAM.MSG.GET, and `info` rejects
//      any other response to STREAM.INFO. While a stream has no leader, each replica responds with its own
//      state, which can lack old acknowledged writes (30,000 messages on one replica that was catching up).
//   3. The server also answers "no message found" if it cannot read a file. `none` therefore requires that
//      STREAM.INFO, which counts subjects from an index in memory, agrees.

import { JetStreamApiError, type StreamInfo } from '@nats-io/jetstream';
import { headers, type MsgHdrs } from '@nats-io/transport-node';
import { assert } from '../../../base/core/assert.ts';
import { messageOf, PredastoreError } from '../../../base/core/errors.ts';
import { isoTimeMs } from '../../../base/core/time-text.ts';
import { TransientSet } from '../../../base/core/transient.ts';
import type { BusConnection } from '../connection.ts';
import { anyFields, parsed } from '../../../contracts/stored-fields.ts';

export interface OutgoingMessage {
  readonly subject: string;
  /** Empty for a tombstone. */
  readonly payload: Uint8Array;
  /** Repeats with the same id are stored once (within the stream's duplicate window). */
  readonly messageId?: string;
  /** Followers see it as the message id, but the stream does not treat it as one. */
  readonly label?: string | undefined;
  /** Sequence of the subject's last message for the append to happen; 0: the subject has none. */
  readonly expectedSequence?: number;
  /** The subject that `expectedSequence` refers to, if it differs from the message's own. */
  readonly expectedSubject?: string;
  /** Sequence of the last message of the whole stream for the append to happen. It needs a `messageId`. */
  readonly expectedStreamSequence?: number | undefined;
  /** Marks a tombstone the way NATS KV does, so that `nats kv` shows a deleted key. */
  readonly tombstone?: boolean;
  /** A note for followers of the stream (`TailMessage.note`). */
  readonly note?: string | undefined;
  /** The caller whose request produced the message (`TailMessage.caller`). */
  readonly caller?: string | undefined;
  /** Tells followers that no listing showed the record before (`TailMessage.wasAbsent`). */
  readonly wasAbsent?: boolean | undefined;
  /** In a batch, after a PAIR_ANNOUNCEMENT: it forms a pair with the next message (message-pairs.ts). */
  readonly beginsPair?: true | undefined;
  /** Called immediately before the message is sent. If it returns true, nothing is sent. */
  readonly isExpired?: () => boolean;
}

export interface OutgoingBatch {
  /** The messages have no ids of their own. The last one commits the batch. */
  readonly messages: readonly OutgoingMessage[];
  readonly batchId: string;
  /** As for a single message: if it is true, nothing is sent. */
  readonly isExpired?: () => boolean;
  readonly messageId: string;
}

/** The outcome is unknown: the request may have been executed, or may still be. */
export interface Unanswered {
  readonly kind: 'unanswered';
  readonly reason: string;
  /** The server knows no such stream, or has not loaded it yet. */
  readonly withoutStream?: true;
  /** A server answered, but the stream has no leader just now. */
  readonly leaderless?: true;
}

export type AppendOutcome =
  | { readonly kind: 'stored'; readonly sequence: number; readonly duplicate: boolean }
  /** The subject or the stream has a different last sequence than expected. This request stored nothing. */
  | { readonly kind: 'conflict' }
  /** A storage limit is reached. This request stored nothing. */
  | { readonly kind: 'full'; readonly reason: string }
  | Unanswered;

export interface LastMessage {
  readonly sequence: number;
  /** Empty for a tombstone. */
  readonly payload: Buffer;
  /** The id of the append or the batch; empty if the message has none. */
  readonly messageId: string;
  /** When the leader stored the message, by its own clock, in milliseconds since 1970. */
  readonly storedMs: number;
  /** If its pair is torn, readers have skipped this message (message-pairs.ts). */
  readonly beginsPair: boolean;
}

export type LastOutcome =
  { readonly kind: 'message'; readonly message: LastMessage } | { readonly kind: 'none' } | Unanswered;

export type PresenceOutcome = { readonly kind: 'present' } | { readonly kind: 'none' } | Unanswered;

export type InfoOutcome = { readonly kind: 'info'; readonly info: StreamInfo } | Unanswered;

export type ExtentOutcome =
  | {
      readonly kind: 'extent';
      /** The creation time as the server reports it. It identifies the stream. */
      readonly created: string;
      /** The sequence of the last message ever stored, even if it has been removed. */
      readonly lastSequence: number;
      /** The server that answered, and the Raft group it leads; empty without a cluster. */
      readonly leader: string;
      readonly group: string;
    }
  | Unanswered;

interface SendOptions {
  /**
   * The other messages of a batch. They are sent immediately before its commit, so a connection has one open
   * batch at a time. By default, a stream refuses more than 50.
   */
  readonly preceding?: readonly { readonly message: OutgoingMessage; readonly lines: MsgHdrs }[];
  readonly lines?: MsgHdrs | undefined;
  readonly isExpired?: (() => boolean) | undefined;
}

type MessageQuery =
  { readonly last_by_subj: string } | { readonly seq: number; readonly next_by_subj: string };

interface ApiError {
  readonly code: number;
  readonly err_code?: number;
  readonly description?: string;
}

interface AppendReply {
  readonly error?: ApiError;
  readonly seq?: number;
  /** The number of messages in a batch. */
  readonly count?: number;
  readonly duplicate?: boolean;
}

interface MessageReply {
  readonly error?: ApiError;
  readonly message?: {
    readonly seq: number;
    readonly data?: string;
    readonly hdrs?: string;
    readonly time?: string;
  };
}

/** Fields that the library's type lacks. */
interface ClusterOfLeader {
  readonly leader?: string;
  readonly raft_group?: string;
}

type InfoReply = Partial<StreamInfo> & { readonly error?: ApiError };

const NO_MESSAGE_FOUND = 10_037;
/** The error codes for exhausted storage of the account, the server or the file store. */
const FULL_CODES: ReadonlySet<number> = new Set([10_002, 10_023, 10_047]);
/** A full stream has only a generic error code, so it is recognised by the error text. */
const STREAM_FULL = /maximum (bytes|messages) exceeded/i;
export const STREAM_NOT_FOUND = 10_059;
/**
 * The error codes for a wrong last sequence. The second one conflicts with an append that is not committed
 * yet.
 */
const CONFLICT_CODES: ReadonlySet<number> = new Set([10_071, 10_164]);
/**
 * Transient 4xx errors: our earlier attempt is in flight (10158), the stream is not loaded yet (10059), the
 * leader changed during a batch (10176), too many batches are open (10210).
 */
const TRANSIENT_CODES: ReadonlySet<number> = new Set([10_158, STREAM_NOT_FOUND, 10_176, 10_210]);
/** Errors of the client library that a retry cannot fix. */
const FINAL_ERRORS: ReadonlySet<string> = new Set([
  'ClosedConnectionError',
  'DrainingConnectionError',
  'InvalidArgumentError',
  'InvalidSubjectError',
  'PermissionViolationError',
  'AuthorizationError',
]);
/** The header that carries `OutgoingMessage.note`. */
export const NOTE_HEADER = 'Predastore-Note';
export const CALLER_HEADER = 'Predastore-Caller';
export const WAS_ABSENT_HEADER = 'Predastore-Was-Absent';
export const PAIR_HEADER = 'Predastore-Begins-Pair';
/** The only byte of the message before a pair. Readers need not parse the headers of other messages. */
export const PAIR_ANNOUNCEMENT = 0x3a;
export const MESSAGE_ID_HEADER = 'Nats-Msg-Id';
/**
 * Carries the message id in every message of a batch, because a server accepts each `Nats-Msg-Id` only once.
 */
export const BATCH_ID_HEADER = 'Predastore-Batch';
const NO_QUERY = new Uint8Array(0);
const MESSAGE_ID_LINE = new RegExp(`^(?:${MESSAGE_ID_HEADER}|${BATCH_ID_HEADER}): ?(.*)$`, 'm');
/** The longest batch id that the server accepts. */
const BATCH_ID_CHARACTERS_MAX = 64;

/** Followed by the name of a stream, this is the subject on which its new leader is announced. */
const LEADER_ELECTED = '$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED';

export class StreamClient {
  readonly #stream: string;
  /** One callback for each pending request, which ends it as `unanswered`. */
  readonly #waiting = new TransientSet<(outcome: Unanswered) => void>();
  readonly #connection: BusConnection;
  readonly #getSubject: string;
  readonly #infoSubject: string;
  readonly #purgeSubject: string;

  constructor(connection: BusConnection, stream: string) {
    this.#connection = connection;
    this.#stream = stream;
    this.#getSubject = `$JS.API.STREAM.MSG.GET.${stream}`;
    this.#infoSubject = `$JS.API.STREAM.INFO.${stream}`;
    this.#purgeSubject = `$JS.API.STREAM.PURGE.${stream}`;
  }

  /**
   * Makes pending requests end as `unanswered` when the stream elects a new leader, because a leader that
   * steps down drops them silently. They also end when a lost connection is back. This is for callers
   * that retry, and lasts as long as the connection.
   */
  failOnLeaderChange(): this {
    const endAll = (reason: string): void => {
      for (const end of this.#waiting) end({ kind: 'unanswered', reason });
    };
    this.#connection.subscribe(`${LEADER_ELECTED}.${this.#stream}`, {
      onMessage: () => endAll('the stream has a new leader'),
    });
    this.#connection.onReconnect(() => endAll('the connection to NATS was interrupted'));
    return this;
  }

  /** Appends one message; `stored` means it is on a quorum of disks. */
  async append(message: OutgoingMessage, timeoutMs: number): Promise<AppendOutcome> {
    const answer = await this.#request(message.subject, message.payload, timeoutMs, {
      lines: headersOf(message),
      isExpired: message.isExpired,
    });
    if (!Buffer.isBuffer(answer)) return answer;
    const reply = parseReply(answer) as AppendReply | undefined;
    if (reply?.error !== undefined) return failedAppend(reply.error);
    if (typeof reply?.seq !== 'number') return { kind: 'unanswered', reason: 'malformed acknowledgement' };
    return { kind: 'stored', sequence: reply.seq, duplicate: reply.duplicate === true };
  }

  /**
   * Appends all messages consecutively, or none (atomic batch publish). `conflict` means that an expected
   * sequence did not match, and `stored` has the sequence of the first message. `batchId` is new for every
   * attempt, whereas `messageId` is stored with the messages that have no label.
   */
  async appendBatch(batch: OutgoingBatch, timeoutMs: number): Promise<AppendOutcome> {
    const { messages, batchId, messageId } = batch;
    assert(
      batchId.length <= BATCH_ID_CHARACTERS_MAX && messages.length > 1,
      'a batch has an id and messages',
    );
    const last = messages.length - 1;
    const prepared = messages.map((message, index) => {
      const lines = headersOf(message) ?? headers();
      lines.append('Nats-Batch-Id', batchId);
      lines.append('Nats-Batch-Sequence', String(index + 1));
      if (message.label === undefined) lines.append(BATCH_ID_HEADER, messageId);
      if (message.beginsPair === true) lines.append(PAIR_HEADER, '1');
      if (index === last) lines.append('Nats-Batch-Commit', '1');
      return { message, lines };
    });
    const commit = prepared.pop();
    assert(commit !== undefined, 'a batch has a last message');
    const answer = await this.#request(commit.message.subject, commit.message.payload, timeoutMs, {
      lines: commit.lines,
      preceding: prepared,
      isExpired: batch.isExpired,
    });
    if (!Buffer.isBuffer(answer)) return answer;
    const reply = parseReply(answer) as AppendReply | undefined;
    if (reply?.error !== undefined) return failedAppend(reply.error);
    if (typeof reply?.seq !== 'number' || reply.count !== messages.length) {
      return { kind: 'unanswered', reason: 'malformed acknowledgement' };
    }
    return { kind: 'stored', sequence: reply.seq - last, duplicate: false };
  }

  /** The last message of a subject, from the leader. */
  last(subject: string, timeoutMs: number): Promise<LastOutcome> {
    return this.#read(subject, { last_by_subj: subject }, timeoutMs, () => this.presence(subject, timeoutMs));
  }

  /** The first message of a subject at or after `sequence` that the stream still has, from the leader. */
  next(subject: string, sequence: number, timeoutMs: number): Promise<LastOutcome> {
    return this.#read(subject, { seq: sequence, next_by_subj: subject }, timeoutMs, async () => {
      const last = await this.last(subject, timeoutMs);
      if (last.kind !== 'message') return last;
      return last.message.sequence < sequence ? { kind: 'none' } : { kind: 'present' };
    });
  }

  /** Whether the leader has a message of a subject. It reads no file to answer. */
  async presence(subject: string, timeoutMs: number): Promise<PresenceOutcome> {
    const outcome = await this.info(timeoutMs, subject);
    if (outcome.kind === 'unanswered') return outcome;
    const { subjects = {} } = outcome.info.state;
    return Object.keys(subjects).length === 0 ? { kind: 'none' } : { kind: 'present' };
  }

  /**
   * Removes all but the last `keep` messages of a subject. It needs a quorum, like an append, but no free
   * space. The outcome is `thinned` even if there was nothing to remove.
   */
  async thin(
    subject: string,
    timeoutMs: number,
    keep = 1,
  ): Promise<{ readonly kind: 'thinned' } | Unanswered> {
    const query = JSON.stringify({ filter: subject, keep });
    const answer = await this.#request(this.#purgeSubject, Buffer.from(query), timeoutMs);
    if (!Buffer.isBuffer(answer)) return answer;
    const reply = parseReply(answer) as { readonly error?: ApiError; readonly success?: boolean } | undefined;
    if (reply?.error !== undefined) return transientOrThrow(reply.error);
    return reply?.success === true ? { kind: 'thinned' } : { kind: 'unanswered', reason: 'malformed answer' };
  }

  /** Reads a second time if the message exists after all, because it may have been appended meanwhile. */
  async #read(
    subject: string,
    query: MessageQuery,
    timeoutMs: number,
    verify: () => Promise<PresenceOutcome>,
  ): Promise<LastOutcome> {
    const first = await this.#get(query, timeoutMs);
    if (first.kind !== 'none') return first;
    const presence = await verify();
    if (presence.kind !== 'present') return presence;
    const second = await this.#get(query, timeoutMs);
    return second.kind === 'none' ? { kind: 'unanswered', reason: unreadable(subject) } : second;
  }

  async #get(query: MessageQuery, timeoutMs: number): Promise<LastOutcome> {
    const answer = await this.#request(this.#getSubject, Buffer.from(JSON.stringify(query)), timeoutMs);
    if (!Buffer.isBuffer(answer)) return answer;
    const reply = parseReply(answer) as MessageReply | undefined;
    if (reply?.error?.err_code === NO_MESSAGE_FOUND) return { kind: 'none' };
    if (reply?.error !== undefined) return transientOrThrow(reply.error);
    if (reply?.message === undefined) return { kind: 'unanswered', reason: 'malformed answer' };
    const { seq, data, hdrs, time } = reply.message;
    const headerText = hdrs === undefined ? '' : Buffer.from(hdrs, 'base64').toString('latin1');
    return {
      kind: 'message',
      message: {
        sequence: seq,
        payload: Buffer.from(data ?? '', 'base64'),
        messageId: messageIdOf(headerText),
        storedMs: isoTimeMs(time ?? ''),
        beginsPair: headerText.includes(`\n${PAIR_HEADER}:`),
      },
    };
  }

  /** Reads the stream's last sequence from the leader. It covers every write acknowledged before the call. */
  async extent(timeoutMs: number): Promise<ExtentOutcome> {
    const outcome = await this.info(timeoutMs);
    if (outcome.kind === 'unanswered') return outcome;
    const { created, state } = outcome.info;
    const { leader = '', raft_group: group = '' }: ClusterOfLeader = outcome.info.cluster ?? {};
    return { kind: 'extent', created, lastSequence: state.last_seq, leader, group };
  }

  /**
   * Reads the stream's settings and state from the leader, with the message count of the subject `counted`.
   */
  async info(timeoutMs: number, counted?: string): Promise<InfoOutcome> {
    const query =
      counted === undefined ? NO_QUERY : Buffer.from(JSON.stringify({ subjects_filter: counted }));
    const answer = await this.#request(this.#infoSubject, query, timeoutMs);
    if (!Buffer.isBuffer(answer)) return answer;
    const reply = parseReply(answer) as InfoReply | undefined;
    if (reply?.error !== undefined) return transientOrThrow(reply.error);
    if (!isInfo(reply)) return { kind: 'unanswered', reason: 'malformed answer' };
    if (isOfLeader(reply)) return { kind: 'info', info: reply };
    return { kind: 'unanswered', reason: 'the stream has no leader just now', leaderless: true };
  }

  async #request(
    subject: string,
    payload: Uint8Array,
    timeoutMs: number,
    { lines: withHeaders, isExpired, preceding = [] }: SendOptions = {},
  ): Promise<Buffer | Unanswered> {
    await this.#connection.outbox.turn();
    if (isExpired?.() === true)
      return { kind: 'unanswered', reason: 'the deadline passed before it was sent' };
    const timeout = Math.max(1, Math.ceil(timeoutMs));
    const options = withHeaders === undefined ? { timeout } : { timeout, headers: withHeaders };
    let end: (outcome: Unanswered) => void = () => undefined;
    try {
      for (const { message, lines } of preceding)
        this.#connection.nats.publish(message.subject, message.payload, { headers: lines });
      return await new Promise<Buffer | Unanswered>((resolve, reject) => {
        end = resolve;
        this.#waiting.add(end);
        this.#connection
          .request(subject, payload, options)
          .then(({ data }) => resolve(Buffer.from(data.buffer, data.byteOffset, data.byteLength)), reject);
      });
    } catch (error) {
      return unansweredOf(error);
    } finally {
      this.#waiting.delete(end);
    }
  }
}

/** The reason for a message that the leader counts but does not return. */
export function unreadable(subject: string): string {
  return `the NATS server has a message of ${subject}, but cannot read it`;
}

function headersOf(message: OutgoingMessage): MsgHdrs | undefined {
  const { messageId, label, expectedSequence, tombstone, note, caller } = message;
  const isPlain =
    (messageId ?? label) === undefined && expectedSequence === undefined && (note ?? caller) === undefined;
  if (isPlain && tombstone !== true && message.wasAbsent !== true) return undefined;
  const lines = headers();
  if (messageId !== undefined) lines.append(MESSAGE_ID_HEADER, messageId);
  if (label !== undefined) lines.append(BATCH_ID_HEADER, label);
  appendExpectations(lines, message);
  appendNotes(lines, message);
  if (tombstone === true) lines.append('KV-Operation', 'DEL');
  return lines;
}

function appendNotes(lines: MsgHdrs, { note, caller, wasAbsent }: OutgoingMessage): void {
  if (caller !== undefined) lines.append(CALLER_HEADER, caller);
  if (note !== undefined) lines.append(NOTE_HEADER, note);
  if (wasAbsent === true) lines.append(WAS_ABSENT_HEADER, '1');
}

function appendExpectations(lines: MsgHdrs, message: OutgoingMessage): void {
  const { expectedSequence, expectedSubject, expectedStreamSequence } = message;
  if (expectedSequence !== undefined) {
    lines.append('Nats-Expected-Last-Subject-Sequence', String(expectedSequence));
    if (expectedSubject !== undefined)
      lines.append('Nats-Expected-Last-Subject-Sequence-Subject', expectedSubject);
  }
  if (expectedStreamSequence !== undefined)
    lines.append('Nats-Expected-Last-Sequence', String(expectedStreamSequence));
}

function messageIdOf(headerText: string): string {
  return MESSAGE_ID_LINE.exec(headerText)?.[1]?.trim() ?? '';
}

/** The callers report undefined as a malformed answer. */
function parseReply(bytes: Buffer): object | undefined {
  return parsed(anyFields, bytes);
}

function isInfo(reply: InfoReply | undefined): reply is StreamInfo {
  return typeof reply?.created === 'string' && typeof reply.state?.last_seq === 'number';
}

/**
 * A server that answers leaves itself out of the replicas, unless it knows no leader. Without a cluster there
 * are none.
 */
function isOfLeader({ cluster }: StreamInfo): boolean {
  if (cluster === undefined) return true;
  const { leader = '', replicas = [] } = cluster;
  return leader !== '' && replicas.every(({ name }) => name !== leader);
}

function failedAppend(error: ApiError): AppendOutcome {
  const { err_code: code = 0, description = '' } = error;
  if (CONFLICT_CODES.has(code)) return { kind: 'conflict' };
  if (FULL_CODES.has(code) || STREAM_FULL.test(description)) {
    return { kind: 'full', reason: `${description} (${code})` };
  }
  return transientOrThrow(error);
}

function transientOrThrow(error: ApiError): Unanswered {
  const reason = `${error.description ?? 'error'} (${error.err_code ?? error.code})`;
  if (error.code >= 500 || (error.err_code !== undefined && TRANSIENT_CODES.has(error.err_code))) {
    return {
      kind: 'unanswered',
      reason,
      ...(error.err_code === STREAM_NOT_FOUND && { withoutStream: true }),
    };
  }
  const cause = new JetStreamApiError({ description: '', err_code: 0, ...error });
  throw new PredastoreError('metadata-unavailable', `JetStream refused a metadata request: ${reason}`, cause);
}

/**
 * Timeouts, missing responders and lost connections are transient. A closed connection or a forbidden subject
 * throws.
 */
function unansweredOf(error: unknown): Unanswered {
  const name = error instanceof Error ? error.name : '';
  const cause = error instanceof Error && error.cause instanceof Error ? error.cause.name : '';
  if (FINAL_ERRORS.has(name) || FINAL_ERRORS.has(cause)) {
    throw new PredastoreError('metadata-unavailable', `NATS: ${messageOf(error)}`, error);
  }
  return { kind: 'unanswered', reason: messageOf(error) };
}
