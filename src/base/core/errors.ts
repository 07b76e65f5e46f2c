// Defines the internal error codes, whether each is retryable, and the error class that carries them.
//
// S3 error codes and HTTP statuses are in contracts/s3-errors.ts. Expected outcomes such as "no such key" are
// return values, not errors. Codes appear in logs and metrics, so a code is never reused for another meaning.

/** Every internal error code, with what the caller may do about it. */
export const ERROR_CATALOGUE = {
  'metadata-unavailable': { retryable: true, meaning: 'the metadata plane did not answer in time' },
  'metadata-fenced': {
    retryable: true,
    meaning: 'the metadata stream was recreated or went backwards: read-only',
  },
  'metadata-full': { retryable: false, meaning: 'there is no room for more metadata' },
  'metadata-corrupt': { retryable: false, meaning: 'a metadata record does not decode' },
  'shards-unavailable': { retryable: true, meaning: 'fewer than K shards could be read or written' },
  'shard-corrupt': { retryable: true, meaning: 'a stored fragment failed authentication' },
  'shard-exists': { retryable: false, meaning: 'a shard of this name is already committed' },
  'store-full': { retryable: false, meaning: 'a storage node is below its full watermark' },
  'store-failed': { retryable: true, meaning: 'the disk under a store refused an operation' },
  'store-closed': { retryable: true, meaning: 'the store is shutting down' },
  'store-rewound': { retryable: false, meaning: 'state, index and segments are from different times' },
  'index-missing': { retryable: false, meaning: 'a data directory holds segments but no index of them' },
  'store-damaged': { retryable: false, meaning: 'a file of the data directory cannot be understood' },
  'quota-exceeded': { retryable: false, meaning: 'a write would exceed the quota of its bucket or account' },
  overloaded: { retryable: true, meaning: 'a bounded queue is full' },
  'peer-unreachable': { retryable: true, meaning: 'no connection to a node' },
  'peer-rejected': { retryable: false, meaning: 'the other end is not a member of this cluster' },
  'peer-protocol': { retryable: true, meaning: 'the other end broke the protocol' },
  'peer-stalled': { retryable: true, meaning: 'the other end made no progress within its bound' },
  'stream-aborted': { retryable: true, meaning: 'the other end gave a stream up' },
  'body-incomplete': { retryable: false, meaning: 'the body ended before its declared length' },
  'body-too-long': { retryable: false, meaning: 'the body went on past its declared length' },
  'body-stalled': { retryable: true, meaning: 'the sender of a body made no progress within its bound' },
  'body-malformed': { retryable: false, meaning: 'the framing of a body cannot be understood' },
  'body-trailer-malformed': { retryable: false, meaning: 'the trailers of a body are not those announced' },
  'body-digest-mismatch': { retryable: false, meaning: 'the bytes received do not have the declared digest' },
  'body-sha256-mismatch': { retryable: false, meaning: 'the bytes received do not have the signed SHA-256' },
  'body-signature-mismatch': { retryable: false, meaning: 'a chunk signature of a signed body is wrong' },
  cancelled: { retryable: true, meaning: 'the caller gave up' },
  'invalid-config': { retryable: false, meaning: 'the configuration cannot be used' },
  'invalid-key-file': { retryable: false, meaning: 'a key file is missing, malformed or readable by others' },
  'server-unsuitable': { retryable: false, meaning: 'the NATS server lacks what durability needs' },
  internal: { retryable: true, meaning: 'a bug or an unforeseen failure' },
} as const satisfies Record<string, { retryable: boolean; meaning: string }>;

export type ErrorCode = keyof typeof ERROR_CATALOGUE;

/** The one error class of the store: a stable code, whether retrying can help, and the cause underneath. */
export class PredastoreError extends Error {
  override readonly name = 'PredastoreError';
  readonly code: ErrorCode;

  constructor(code: ErrorCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.code = code;
  }

  get retryable(): boolean {
    return ERROR_CATALOGUE[this.code].retryable;
  }
}

/** Concurrent writes to one object have defeated every attempt. Other objects are not affected. */
export class ContentionError extends PredastoreError {
  constructor(what: string) {
    super('metadata-unavailable', `concurrent writes keep changing ${what}`);
  }
}

/** The bytes of one object cannot be read. `unavailable`: a node or a disk may still bring them back. */
export class UnreadableError extends PredastoreError {
  readonly state: 'lost' | 'unavailable';

  /** Clients see the message. */
  constructor(
    state: UnreadableError['state'],
    message = `The data of the object is ${state}. "predastore lost list" has the details.`,
  ) {
    super('shards-unavailable', message);
    this.state = state;
  }
}

/** The digest of a body differs from the one that its sender declared. */
export class DigestMismatchError extends PredastoreError {
  readonly algorithm: string;
  readonly claimed: Uint8Array;
  readonly actual: Uint8Array;
  /**
   * Whether the digest was claimed as the checksum of an object, not as the Content-MD5 or the signed digest
   * of a body.
   */
  readonly ofChecksum: boolean;

  constructor(
    code: 'body-digest-mismatch' | 'body-sha256-mismatch',
    digest: {
      readonly algorithm: string;
      readonly claimed: Uint8Array;
      readonly actual: Uint8Array;
      readonly ofChecksum?: boolean;
    },
  ) {
    super(code, `the ${digest.algorithm} of the body is not the one declared`);
    this.algorithm = digest.algorithm;
    this.claimed = digest.claimed;
    this.actual = digest.actual;
    this.ofChecksum = digest.ofChecksum ?? false;
  }
}

export function invalidConfig(message: string, cause?: unknown): PredastoreError {
  return new PredastoreError('invalid-config', message, cause);
}

/** An `invalid-config` error of two sentences, which are given without their full stops. */
export function configRefusal(problem: string, remedy: string, cause?: unknown): PredastoreError {
  return invalidConfig(`${problem}. ${remedy}.`, cause);
}

/** Recognises our error also across realms (inside jest, `instanceof` fails for foreign errors). */
export function isPredastoreError(error: unknown): error is PredastoreError {
  return error instanceof Error && error.name === 'PredastoreError' && 'code' in error;
}

export function isDigestMismatch(error: unknown): error is DigestMismatchError {
  return isPredastoreError(error) && 'claimed' in error;
}

/** The code of any error; `internal` if it is not a PredastoreError. */
export function errorCodeOf(error: unknown): ErrorCode {
  return isPredastoreError(error) ? error.code : 'internal';
}

/** `thrown` if it is an Error, else an `internal` error with it as the cause. */
export function errorOf(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new PredastoreError('internal', messageOf(thrown), thrown);
}

/** A readable message from anything that was thrown. */
export function messageOf(error: unknown): string {
  if (typeof error === 'object' && error !== null && 'message' in error) return String(error.message);
  return String(error);
}

/** The `code` of a Node system error (`ENOENT`, `EIO`), also inside jest where `instanceof Error` fails. */
export function systemCodeOf(error: unknown): string | undefined {
  if (typeof error !== 'object' || error === null || !('code' in error)) return undefined;
  // libuv has no name for this error of Linux, so Node.js calls it unknown.
  if ('errno' in error && error.errno === -122) return 'EDQUOT';
  return typeof error.code === 'string' ? error.code : undefined;
}

/** The code of the system call that caused an error, through any wrapping. */
export function rootCodeOf(error: unknown): string | undefined {
  const hasCause = typeof error === 'object' && error !== null && 'cause' in error;
  return (hasCause ? rootCodeOf(error.cause) : undefined) ?? systemCodeOf(error);
}

/** Whether an error comes from the device or its file system, and not from what is stored there. */
export function isDeviceError(error: unknown): boolean {
  return ['EIO', 'ENXIO', 'ENODEV', 'ENOTCONN', 'ESTALE', 'EUCLEAN'].includes(rootCodeOf(error) ?? '');
}

/** Whether the process has run out of something, which says nothing about a disk. */
export function isResourceError(error: unknown): boolean {
  return ['EMFILE', 'ENFILE', 'ENOMEM', 'EAGAIN'].includes(rootCodeOf(error) ?? '');
}

/** Wraps a foreign error once; ours pass through unchanged. */
export function wrapError(code: ErrorCode, message: string, error: unknown): PredastoreError {
  if (isPredastoreError(error)) return error;
  return new PredastoreError(code, `${message}: ${messageOf(error)}`, error);
}

/** The result of `work`, or undefined if it throws the `expected` error. Other errors propagate. */
export function undefinedOn<T>(
  expected: ErrorCode | ((error: unknown) => boolean),
  work: () => T,
): T | undefined {
  try {
    return work();
  } catch (error) {
    if (typeof expected === 'string' ? errorCodeOf(error) === expected : expected(error)) return undefined;
    throw error;
  }
}

/** For `undefinedOn`. */
export function instanceOf(kind: new (...args: never[]) => Error): (error: unknown) => boolean {
  return (error) => error instanceof kind;
}
