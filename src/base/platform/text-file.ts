// Reads text files that operators write (configuration, secrets, tokens, seeds), and checks their size,
// encoding and permissions.

import { closeSync, fstatSync, openSync, readFileSync } from 'node:fs';
import { invalidConfig, PredastoreError, isPredastoreError, messageOf } from '../core/errors.ts';
import { decodeText } from '../core/text.ts';

/** Permission bits of others. The group may read: services of one machine may share it. */
const OTHERS_MASK = 0o007;
/** Permission bits of group and others. None may be set on a personal key file. */
const GROUP_AND_OTHERS_MASK = 0o077;
/** A key, a token or the credentials of a NATS user. */
const SECRET_BYTES_MAX = 64 * 1024;

export interface TextFileKind {
  /** Names the content in error messages. */
  readonly what: string;
  readonly limitBytes: number;
}

export interface TextFile {
  readonly bytes: Buffer;
  readonly mode: number;
}

/**
 * Reads a whole file, whatever its encoding. Throws `invalid-config` with one line that says what to correct.
 */
export function openTextFile(path: string, { what, limitBytes }: TextFileKind): TextFile {
  try {
    const descriptor = openSync(path, 'r');
    try {
      const { mode, size } = fstatSync(descriptor);
      if (size > limitBytes) {
        throw unusable(
          path,
          `the ${what} is larger than ${limitBytes} bytes`,
          'Check that the path names the right file.',
        );
      }
      return { bytes: readFileSync(descriptor), mode };
    } finally {
      closeSync(descriptor);
    }
  } catch (error) {
    if (isPredastoreError(error)) throw error;
    throw unusable(
      path,
      `the ${what} cannot be read (${messageOf(error)})`,
      'Check path and permissions.',
      error,
    );
  }
}

/** The text of a file that has to be UTF-8. */
function textIn(path: string, bytes: Buffer): string {
  const text = decodeText(bytes);
  if (text !== undefined) return text;
  throw unusable(path, 'this file is not UTF-8 text', 'Save it as UTF-8.');
}

export function readTextFile(path: string, what: string, limitBytes: number): string {
  return textIn(path, openTextFile(path, { what, limitBytes }).bytes);
}

/** A secret without the line end that editors leave; `warn` is called for a file that others can read. */
export function readSecretFile(path: string, warn: (notice: string) => void): string {
  const { bytes, mode } = openTextFile(path, { what: 'secret', limitBytes: SECRET_BYTES_MAX });
  if ((mode & OTHERS_MASK) !== 0) {
    warn(`${path}: everybody on this machine can read this secret. Run \`chmod 600 ${path}\``);
  }
  return textIn(path, bytes).trim();
}

/** Reads the key of a person or a program. Refuses a file that others can read. */
export function readPrivateText(path: string): string {
  const { bytes, mode } = openTextFile(path, { what: 'key', limitBytes: SECRET_BYTES_MAX });
  if ((mode & GROUP_AND_OTHERS_MASK) !== 0)
    throw new PredastoreError('invalid-key-file', `${path} can be read by others: chmod 600 ${path}`);
  return textIn(path, bytes).trim();
}

function unusable(path: string, problem: string, remedy: string, cause?: unknown): PredastoreError {
  return invalidConfig(`${path}: ${problem}. ${remedy}`, cause);
}
