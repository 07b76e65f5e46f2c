// Reads PEM text, and accounts for each part of it. OpenSSL skips whatever it cannot read, so a file with a
// small mistake would lose a certificate without an error.
//
// Text between the blocks is a comment (RFC 7468, section 2), unless it looks like a part of a block. Keys
// and parameters may stand beside certificates, because one file often serves as both certificate and key.

import { X509Certificate } from 'node:crypto';
import { open } from 'node:fs/promises';
import { invalidConfig, undefinedOn } from '../core/errors.ts';

/** A chain has about 10 KiB, and the bundle of a distribution 220 KiB. */
const FILE_BYTES_MAX = 1024 * 1024;

/** Only the headers of an encrypted key have single dashes. */
const BLOCK = /-----BEGIN ([A-Z0-9 ]{1,64})-----((?:[^-]|-(?!-))*)-----END \1-----/g;
const REMNANT = /[-–—] ?(?:BEGIN|END) [A-Z]|(?:BEGIN|END) CERTIFICATE|^[ \t]*[A-Za-z0-9+/]{64,}=*\s*$/m;
const CERTIFICATE = /^(TRUSTED |X509 )?CERTIFICATE$/;

export interface Pem {
  readonly certificates: readonly X509Certificate[];
  /** The blocks of private keys. */
  readonly keys: readonly string[];
  /** The first part that OpenSSL would skip or refuse, in words that follow the name of the file. */
  readonly problem: string | undefined;
}

export function parsePem(text: string): Pem {
  const certificates: X509Certificate[] = [];
  const keys: string[] = [];
  let problem: string | undefined;
  const note = (index: number, words: string): void => {
    problem ??= `has ${words} in line ${text.slice(0, index).split('\n').length}`;
  };
  const checkComment = (from: number, to: number): void => {
    const at = text.slice(from, to).search(REMNANT);
    if (at >= 0) note(from + at, 'a block whose BEGIN or END line is missing or damaged');
  };
  let end = 0;
  for (const { 0: whole, 1: label = '', 2: body = '', index } of text.matchAll(BLOCK)) {
    checkComment(end, index);
    end = index + whole.length;
    if (!isOnOwnLines(text, index, end, body))
      note(index, 'a block whose BEGIN or END does not stand alone on a line');
    if (label.endsWith('PRIVATE KEY')) keys.push(whole);
    else if (CERTIFICATE.test(label)) {
      const certificate = undefinedOn(isOfOpenSsl, () => new X509Certificate(Buffer.from(body, 'base64')));
      if (certificate === undefined || /[^A-Za-z0-9+/=\s]/.test(body)) note(index, 'a damaged certificate');
      else certificates.push(certificate);
    } else if (!label.endsWith(' PARAMETERS'))
      note(index, `a block of the type ${label}, which is no certificate,`);
  }
  checkComment(end, text.length);
  return { certificates, keys, problem };
}

function isOnOwnLines(text: string, start: number, end: number, body: string): boolean {
  const endsLine = /^[ \t\r]*(\n|$)/;
  const beginsLine = start === 0 || text[start - 1] === '\n';
  return beginsLine && endsLine.test(body) && body.endsWith('\n') && endsLine.test(text.slice(end));
}

function isOfOpenSsl(error: unknown): boolean {
  return typeof error === 'object' && error !== null && 'library' in error;
}

/** What is wrong with text that must have certificates. */
export function certificatesProblem({ certificates, problem }: Pem): string | undefined {
  return problem ?? (certificates.length === 0 ? 'is not a certificate in PEM format' : undefined);
}

/** Throws `invalid-config` unless every part of the file can be used. */
export async function readCaFile(path: string): Promise<string> {
  const text = pemText(await readSmallFile(path));
  const problem = certificatesProblem(parsePem(text));
  if (problem !== undefined) throw invalidConfig(`${path} ${problem}.`);
  return text;
}

/** Drops a byte-order mark. Invalid UTF-8 does no harm, because it can only be in a comment. */
export function pemText(file: Buffer): string {
  return new TextDecoder().decode(file);
}

export async function readSmallFile(path: string): Promise<Buffer> {
  const file = await open(path, 'r');
  try {
    const { size } = await file.stat();
    if (size > FILE_BYTES_MAX) throw invalidConfig(`${path} is too large`);
    return await file.readFile();
  } finally {
    await file.close();
  }
}
