// Gives Mountpoint the refusals of renames and appends in the form that its client library recognizes.
//
// It chooses the error of the file system from the status and the code, and reports any that it does not know
// as an I/O error. Other clients get the codes of the S3 API.

import type { IncomingMessage } from 'node:http';
import { isMountpoint } from '../../contracts/mountpoint.ts';
import { EMPTY_APPEND, VERSIONED_BUCKET } from '../../contracts/refusal-reasons.ts';
import { S3_ERRORS, type S3Error } from '../../contracts/s3-errors.ts';

interface SentCode {
  readonly status: number;
  readonly code: string;
}

export function sentCodeOf({ headers }: IncomingMessage, error: S3Error): SentCode {
  if (!isMountpoint(headers['user-agent'])) return error;
  // Mountpoint stops renaming after a 501 until it is mounted again, so only a permanent refusal gets it.
  if (error.fields['Reason'] === VERSIONED_BUCKET)
    return { status: S3_ERRORS.NotImplemented.status, code: 'NotImplemented' };
  if (error.fields['Reason'] === EMPTY_APPEND) return { status: error.status, code: 'InvalidArgument' };
  if (error.code === 'KeyTooLongError' && headers['x-amz-rename-source'] !== undefined)
    return { status: error.status, code: 'KeyTooLong' };
  return error;
}
