// The body stream protocol, which carries bodies too large for one message over core NATS.
// docs/reference/nats-api.md specifies it for authors of other clients.
//
// The receiver subscribes to the *data subject*, and the sender to the subjects below its *ack base*:
//
//   to the data subject     a chunk       payload = bytes, no headers, reply = `<ack>.<n>`, n = 1, 2, 3 …
//                           ping          header `S3-Stream: ping`,  reply = `<ack>.p`,
//                                         payload = empty, or `waiting` while a node waits for its peers
//                           end           header `S3-Stream: end`,   payload = EndRecord, reply = `<ack>.f`
//                           abort         header `S3-Stream: abort`, payload = {"Code","Message"}
//   to the ack base         `.0`          start (replies only): reply = data subject,
//                                         payload = {"chunk","window"} or empty
//                           `.<n>`        empty: chunks up to n are consumed, the window advances
//                           `.p`          response to a ping: n in decimal
//                           `.f`          final reply: the operation's reply (requests), or empty (replies)
//                           `.x`          abort, payload = {"Code","Message"}
//                           `.q`          liveness probe: reply = data subject; a live sender is silent,
//                                         and NATS returns 503 (no responders) if the sender is gone
//
// Between NATS accounts, reply subjects are replaced. A chunk to the caller then has its number in the header
// `S3-Chunk`, and imported-upload.ts handles the other direction.
//
// Core NATS delivers at most once and in order per connection, so a gap in the chunk numbers means loss and
// fails the stream; nothing is retransmitted. Each end holds at most window × chunk bytes. The receiver
// acknowledges only what has been consumed, so backpressure reaches from the last reader to the first writer.

import type { Msg } from '@nats-io/transport-node';

import { STREAM_CHUNK_BYTES_MAX, STREAM_WINDOW_CHUNKS } from '../../../base/core/limits.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import { invalidRequest } from '../../../contracts/s3-errors.ts';
import { inboxPrefixOf, LOGIN_STREAMS } from '../logins/login-subjects.ts';
import { readError, textOf } from '../rpc/envelope.ts';
import type { ChunkPiece } from './chunk-filter.ts';

/** The interface through which a link calls its streams. */
export interface LinkedStream {
  /** A message without headers on the data subject, or a piece of one. */
  onPiece(piece: ChunkPiece): void;
  /** `tail` is what follows the stream's own subject: undefined on the data subject, else `3`, `p`, `f`, … */
  onMessage(msg: Msg, tail: string | undefined): void;
  /** Called about twice a second. */
  onTick(nowMs: number): void;
  /** The connection is lost: chunks may be lost. */
  onLost(error: PredastoreError): void;
}

/** The negotiated chunk and window size: the smaller of the two ends' values. */
export interface WindowShape {
  readonly chunkBytes: number;
  readonly windowChunks: number;
}

/** Room for subject and control line beside the chunk. */
const CHUNK_OVERHEAD_BYTES = 4 * 1024;
const CHUNK_BYTES_MIN = 1024;
/** NATS's status for a subject without subscribers. */
const NO_RESPONDERS = 503;
/** After this much silence, one end probes whether the other is still there. */
export const PROBE_AFTER_MS = 1_000;
/** When the other end is gone, its abort message may still be in flight. That has a more specific error. */
export const GONE_GRACE_MS = 20;

/** The largest shape this connection can carry. */
export function shapeFor(maxPayloadBytes: number): WindowShape {
  return {
    chunkBytes: Math.min(STREAM_CHUNK_BYTES_MAX, maxPayloadBytes - CHUNK_OVERHEAD_BYTES),
    windowChunks: STREAM_WINDOW_CHUNKS,
  };
}

/** Lowers our shape to the values that the other end requests. Invalid values are ignored. */
export function agreeShape(ours: WindowShape, chunk: unknown, window: unknown): WindowShape {
  return {
    chunkBytes: clampRequested(chunk, CHUNK_BYTES_MIN, ours.chunkBytes),
    windowChunks: clampRequested(window, 1, ours.windowChunks),
  };
}

function clampRequested(value: unknown, least: number, most: number): number {
  return typeof value === 'number' && Number.isInteger(value) && value >= least
    ? Math.min(value, most)
    : most;
}

/** A whole chunk that the library has parsed. */
export function pieceOf({ subject, data: bytes }: Msg, reply: string): ChunkPiece {
  return { subject, reply, sizeBytes: bytes.length, bytes, isFirst: true, isLast: true };
}

/** Whether NATS has replaced a reply subject, because the message came from another account. */
export function isImportedReply(subject: string): boolean {
  return subject.startsWith('_R_.');
}

export function isNoResponders(msg: Msg): boolean {
  return msg.data.length === 0 && msg.headers?.code === NO_RESPONDERS;
}

/**
 * Whether a peer may have us publish to `subject`. We publish with our own permissions, so a caller must not
 * be able to aim a reply at JetStream's API (`$JS.API.STREAM.DELETE.…`), at a system subject or at an
 * operation of ours. A peer that is a `login` may name only its own inbox, and no other peer may name that.
 */
export function isReplySubject(subject: string | undefined, login?: string): subject is string {
  if (!isLiteral(subject)) return false;
  if (login !== undefined) return subject.startsWith(`${inboxPrefixOf(login)}.`);
  return !subject.startsWith('$') && (!subject.startsWith('s3.') || subject.startsWith('s3.io.'));
}

/** Whether `subject` is a node's end of a stream with a login. */
export function isLoginStreamSubject(subject: string | undefined): subject is string {
  return isLiteral(subject) && subject.startsWith(`${LOGIN_STREAMS}.`);
}

function isLiteral(subject: string | undefined): subject is string {
  return subject !== undefined && subject.length <= SUBJECT_CHARS_MAX && SUBJECT_PATTERN.test(subject);
}

/** Two subjects and the sizes must fit the NATS control line of 4096 bytes. */
const SUBJECT_CHARS_MAX = 512;
const SUBJECT_PATTERN = /^[^\s.*>]+(\.[^\s.*>]+)*$/;

/** Every release sends this text, and `readAbort` depends on it. */
export const UNKNOWN_STREAM = invalidRequest('There is no such stream here, or it has ended.');

/**
 * A peer forgets its streams when it loses its connection. The request was valid, so its caller must get an
 * error that allows a retry.
 */
export function readAbort(msg: Msg): Error {
  const error = readError(textOf(msg.data));
  return error.message === UNKNOWN_STREAM.message
    ? new PredastoreError('peer-unreachable', 'the other end has lost the body stream', error)
    : error;
}
