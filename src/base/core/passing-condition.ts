// Distinguishes the refusals of a start that may end without an operator from errors in the configuration.

import { PredastoreError, rootCodeOf } from './errors.ts';

/** A file may be on a disk that is not mounted yet, or that is read-only or full for a while. */
const PASSING_CODES = ['ENOENT', 'EROFS', 'ENOSPC', 'EDQUOT'];

/** The machine does not match the configuration now, but may do so later. */
export class PassingCondition extends PredastoreError {
  constructor(message: string, cause?: unknown) {
    super('invalid-config', message, cause);
  }
}

export function mayPass(error: unknown): boolean {
  return error instanceof PassingCondition || PASSING_CODES.includes(rootCodeOf(error) ?? '');
}
