// The errors that the store adds to those of a node: a cancelled call, and a write whose outcome is unknown.

import { isOfUnreadableObject } from '../../contracts/s3-error-of.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import { isUnapplied } from './failover.ts';

/** The signals that end a call: the caller's, and the one that fires when the store is closed. */
export interface Endings {
  readonly signal: AbortSignal | undefined;
  readonly closed: AbortSignal;
}

/** A node answers with these before it changes anything. */
const REFUSALS: ReadonlySet<string> = new Set(['SlowDown', 'InsufficientStorage', 'NotImplemented']);

/** Undefined while the call may go on. */
export function cancellationOf({ signal, closed }: Endings): S3Error | undefined {
  if (signal?.aborted === true)
    return new S3Error('RequestCanceled', 'The signal has cancelled the call.', {}, signal.reason);
  return closed.aborted ? new S3Error('RequestCanceled', 'The store is closed.') : undefined;
}

/** Whether an attempt of a write that failed with `error` may have taken effect, or still may. */
export function mayHaveApplied(error: S3Error): boolean {
  if (isUnapplied(error) || REFUSALS.has(error.code) || isOfUnreadableObject(error)) return false;
  // `OperationAborted` means that an earlier request with this idempotency key still runs.
  return error.status >= 500 || error.code === 'RequestTimeout' || error.code === 'OperationAborted';
}

export function withUnknownOutcome(error: S3Error): S3Error {
  return withRemark(error, 'The write may have taken effect.', true);
}

/** Returns a copy, because several calls may fail with the same error. */
export function withRemark(error: S3Error, remark: string, outcomeUnknown = error.outcomeUnknown): S3Error {
  const { code, message, fields, headers, cause } = error;
  const text = `${message}${message.endsWith('.') ? '' : '.'} ${remark}`;
  return new S3Error(code, text, { fields, headers, outcomeUnknown }, cause);
}
