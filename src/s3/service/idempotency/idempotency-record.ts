// Encodes and decodes the stored record of a request with an idempotency key (format version 1).
//
// A record that cannot be decoded is `unreadable`. Requests with its key then fail; the key is never treated
// as unused.

import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { IDEMPOTENCY_ANSWER_BYTES_MAX, RESULT_BYTES_MAX } from '../../../base/core/limits.ts';
import {
  anyFields,
  count,
  fields,
  firstVersion,
  oneOf,
  parsed,
  text,
} from '../../../contracts/stored-fields.ts';

const VERSION = 1;
/** Smaller replies are stored uncompressed. */
const COMPRESS_BYTES = 4 * 1024;

/** A reply without a body: nothing that changes the store returns one. */
export interface Answer {
  readonly result: Readonly<Record<string, unknown>>;
  readonly headers?: Readonly<Record<string, string>>;
}

/** The request is being handled. */
export interface ClaimRecord {
  readonly state: 'claimed';
  /** Random; names one attempt. */
  readonly claim: string;
  readonly node: number;
  /** The fingerprint of the parameters. */
  readonly print: string;
}

/** The request has completed. */
export interface DoneRecord {
  readonly state: 'done';
  readonly print: string;
  /** SHA-256 of the request's body in base64, when it had one. */
  readonly bodySha256?: string;
  /** Absent if the reply was too large to store. */
  readonly answer?: Answer;
}

export type IdempotencyRecord = ClaimRecord | DoneRecord;

const storedFields = fields(
  { v: firstVersion, state: oneOf('claimed', 'done'), print: text },
  { claim: text, node: count, bodySha256: text, answer: anyFields, packed: text },
);

export function encodeClaim(record: ClaimRecord): Buffer {
  return Buffer.from(JSON.stringify({ v: VERSION, ...record }));
}

export function encodeDone({ print, bodySha256, answer }: DoneRecord): Buffer {
  const head = { v: VERSION, state: 'done', print, ...(bodySha256 === undefined ? {} : { bodySha256 }) };
  const json = JSON.stringify(answer);
  if (json.length <= COMPRESS_BYTES) return Buffer.from(JSON.stringify({ ...head, answer }));
  const packed = deflateRawSync(json);
  const isKept = packed.length <= IDEMPOTENCY_ANSWER_BYTES_MAX;
  return Buffer.from(JSON.stringify({ ...head, ...(isKept ? { packed: packed.toString('base64') } : {}) }));
}

export function decodeRecord(bytes: Uint8Array): IdempotencyRecord | 'unreadable' {
  const record = parsed(storedFields, bytes);
  if (record === undefined) return 'unreadable';
  const { state, print, claim, node, bodySha256, packed } = record;
  if (state === 'claimed')
    return claim === undefined || node === undefined ? 'unreadable' : { state, claim, node, print };
  try {
    const answer = packed === undefined ? (record.answer as Answer | undefined) : unpack(packed);
    return { state, print, ...(bodySha256 !== undefined && { bodySha256 }), ...(answer && { answer }) };
  } catch {
    return 'unreadable'; // The compressed reply is damaged, so the caller refuses the key.
  }
}

function unpack(packed: string): Answer {
  const json = inflateRawSync(Buffer.from(packed, 'base64'), { maxOutputLength: RESULT_BYTES_MAX });
  return JSON.parse(json.toString('utf8')) as Answer;
}
