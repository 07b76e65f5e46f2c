// Converts a node's refusal of an admin request to the error, and thus the exit code, of the command.

import type { S3Error } from '../../../contracts/s3-errors.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import { CommandError, EXIT, misuse, notFound } from '../command.ts';

/**
 * Admin operations have always refused an unknown name with InvalidRequest, and programs rely on that code.
 * Only the message distinguishes it from other invalid requests.
 */
const UNKNOWN_NAME =
  /^(there is no (access key|key|site|bucket|node|machine|disk|token|webhook|role|provider|arn:\S+) |invalid principal in policy: \S+ does not exist)/i;

export function commandErrorOf(error: S3Error): Error {
  const { code, status, message } = error;
  if (status === 404 || (status === 400 && UNKNOWN_NAME.test(message))) return notFound(message, error);
  if (status === 403) return new CommandError(EXIT.denied, message, error);
  if (code === 'InsufficientStorage' || status === 409) return new CommandError(EXIT.failed, message, error);
  if (status < 500 && code !== 'RequestTimeout') return misuse(message, error);
  return new PredastoreError('peer-unreachable', message, error);
}
