// The errors of simulated file calls, in the form that Node.js gives them.

import { constants } from 'node:os';
import { getSystemErrorMap } from 'node:util';

export type ErrorCode = keyof typeof constants.errno;

/** A system call and its paths, as an error names them. */
export interface Call {
  readonly syscall: string;
  readonly path?: string;
  readonly dest?: string;
}

const DESCRIPTIONS = getSystemErrorMap();

export function fileError(code: ErrorCode, call: Call): NodeJS.ErrnoException {
  const errno = -constants.errno[code];
  const path = call.path === undefined ? '' : ` '${call.path}'`;
  const dest = call.dest === undefined ? '' : ` -> '${call.dest}'`;
  const message = `${code}: ${DESCRIPTIONS.get(errno)?.[1]}, ${call.syscall}${path}${dest}`;
  return Object.assign(new Error(message), { errno, code }, call);
}

export function isFileError(error: unknown): error is NodeJS.ErrnoException & { readonly errno: number } {
  return error instanceof Error && 'syscall' in error;
}

export function notImplemented(what: string, model = 'file system'): Error {
  return new Error(`the simulated ${model} does not implement ${what}`);
}
