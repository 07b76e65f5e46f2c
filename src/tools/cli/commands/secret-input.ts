// Reads a secret that a flag names, so that the secret itself never appears on a command line.

import { text } from 'node:stream/consumers';
import { readPrivateText } from '../../../base/platform/text-file.ts';
import { misuse } from '../command.ts';

/** `file` has mode 0600, or is `-` for the standard input. */
export async function secretIn(file: string): Promise<string> {
  const secret = file === '-' ? (await text(process.stdin)).trim() : readPrivateText(file);
  const source = file === '-' ? 'the standard input' : file;
  if (secret === '') throw misuse(`${source} is empty`);
  if (secret.includes('\n')) throw misuse(`${source} has more than one line. Give only the secret.`);
  return secret;
}
