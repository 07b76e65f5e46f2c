// Converts errors to JSON and back, so that the other thread answers and logs them as this one would.

import { isS3Error, S3Error, type S3ErrorCode, type S3ErrorDetail } from '../../contracts/s3-errors.ts';
import { errorCodeOf, messageOf, PredastoreError, type ErrorCode } from '../../base/core/errors.ts';

/** A chain of causes may be circular. */
const CAUSES_MAX = 4;

export type EncodedError = {
  readonly message: string;
  readonly stack: string | undefined;
  readonly cause: EncodedError | undefined;
} & ({ readonly s3Code: S3ErrorCode; readonly detail: S3ErrorDetail } | { readonly code: ErrorCode });

export function encodeError(error: unknown, causesLeft = CAUSES_MAX): EncodedError {
  const message = messageOf(error);
  const thrown = error instanceof Error ? error : undefined;
  const hasCause = thrown?.cause !== undefined && causesLeft > 0;
  const cause = hasCause ? encodeError(thrown.cause, causesLeft - 1) : undefined;
  if (isS3Error(error)) {
    const detail = { fields: error.fields, headers: error.headers };
    return { message, stack: undefined, cause, s3Code: error.code, detail };
  }
  const code = errorCodeOf(error);
  // Formatting a stack is expensive, and only a bug needs it.
  return { message, stack: code === 'internal' ? thrown?.stack : undefined, cause, code };
}

export function decodeError(encoded: EncodedError): Error {
  const { message, stack } = encoded;
  const cause = encoded.cause && decodeError(encoded.cause);
  if ('s3Code' in encoded) return new S3Error(encoded.s3Code, message, encoded.detail, cause);
  const error = new PredastoreError(encoded.code, message, cause);
  if (stack !== undefined) error.stack = stack;
  return error;
}
