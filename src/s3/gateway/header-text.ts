// Converts the encoding of HTTP header values. Node exposes header bytes as latin1, and S3 uses UTF-8.

import type { IncomingHttpHeaders } from 'node:http';
import { bytesOfText, textOfBytes } from '../../base/core/text.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';

// eslint-disable-next-line no-control-regex -- what a header cannot carry has to be found
const UNSENDABLE = /[\u0000-\u0008\u000a-\u001f\u007f]/;
const PRINTABLE = /^[ -~]*$/;

/** Decodes header bytes as UTF-8, or as latin1 if they are not valid UTF-8. */
export function receivedText(value: string): string {
  try {
    return textOfBytes(value);
  } catch {
    return value;
  }
}

/** Encodes text for a header: as UTF-8 bytes, or with RFC 2047 if it has control characters. */
export function sendableText(text: string): string {
  if (PRINTABLE.test(text)) return text;
  if (UNSENDABLE.test(text)) return `=?UTF-8?B?${Buffer.from(text).toString('base64')}?=`;
  return bytesOfText(text);
}

/** Returns a header as text. An empty header counts as absent. */
export function headerValue(headers: IncomingHttpHeaders, name: string): string | undefined {
  const value = headers[name];
  return typeof value === 'string' && value !== '' ? receivedText(value) : undefined;
}

/** Converts a time from ISO 8601 to the format of RFC 9110. */
export function httpDateOf(time: string): string {
  return new Date(isoTimeMs(time)).toUTCString();
}

/** Drops what is `undefined`, so that parameters carry only what was given. */
export function given<T extends Record<string, unknown>>(
  values: T,
): { [K in keyof T]?: Exclude<T[K], undefined> } {
  const present: Partial<Record<string, unknown>> = {};
  for (const name in values) if (values[name] !== undefined) present[name] = values[name];
  return present as { [K in keyof T]?: Exclude<T[K], undefined> };
}

// Non-ASCII user metadata is encoded in headers with RFC 2047, as at AWS, in both directions. Clients
// disagree about raw bytes: Go takes them for UTF-8, Python, Java and Node.js for ISO-8859-1, and Rust's HTTP
// library cannot read them at all. Text that is not an encoded word is left unchanged. `Content-Disposition`
// and the like keep their bytes, because browsers read them. Sources:
// https://docs.aws.amazon.com/AmazonS3/latest/userguide/UsingMetadata.html,
// https://www.rfc-editor.org/rfc/rfc2047.

// eslint-disable-next-line no-control-regex -- all of ASCII
const ASCII = /^[\u0000-\u007f]*$/;
// eslint-disable-next-line no-control-regex -- what a record of metadata cannot keep
const CONTROL = /[\u0000-\u0008\u000a-\u001f\u007f]/;
const SPACES = /([\t ]+)/;
/** Charset (with a language behind an asterisk, which is ignored), encoding, encoded text. */
const WORD = /^=\?([^?* ]+)(?:\*[^? ]*)?\?([BbQq])\?([^? ]+)\?=$/;
const BASE64 = /^(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/;
const QUOTED = /^(?:[^=]|=[0-9A-Fa-f]{2})*$/;
/** RFC 2047: a word has 75 characters at most, with its `=?UTF-8?Q?` and `?=`. */
const ENCODED_CHARS_MAX = 63;

/** Decodes a metadata header. `value` has one character for each byte, as Node provides it. */
export function receivedMetadata(value: string): string {
  const text = receivedText(value);
  if (!text.includes('=?')) return text;
  // Words are at even indices, and their separators at odd ones.
  const pieces = text.split(SPACES);
  const decoded = pieces.map((piece, at) => (at % 2 === 0 ? decodeWord(piece) : undefined));
  const joined = pieces.map((piece, at) => {
    // Space between two encoded words is only there to separate them.
    const isSeparator = decoded[at - 1] !== undefined && decoded[at + 1] !== undefined;
    return decoded[at] ?? (isSeparator ? '' : piece);
  });
  return joined.join('');
}

/** Encodes metadata for a header: ASCII is unchanged, and anything else becomes encoded words. */
export function sendableMetadata(text: string): string {
  return ASCII.test(text) ? sendableText(text) : encodedWords(text, encodingFor(text));
}

function decodeWord(piece: string): string | undefined {
  const [, charset, encoding, encoded] = WORD.exec(piece) ?? [];
  if (charset === undefined || encoding === undefined || encoded === undefined) return undefined;
  const bytes = encoding.toUpperCase() === 'B' ? fromBase64(encoded) : fromQuoted(encoded);
  const text = bytes === undefined ? undefined : decodeBytes(bytes, charset);
  return text === undefined || CONTROL.test(text) ? undefined : text;
}

function fromBase64(encoded: string): Uint8Array | undefined {
  return BASE64.test(encoded) ? Buffer.from(encoded, 'base64') : undefined;
}

function fromQuoted(encoded: string): Uint8Array | undefined {
  if (!QUOTED.test(encoded)) return undefined;
  const bytes = encoded
    .replaceAll('_', ' ')
    .replace(/=(..)/g, (_, digits: string) => String.fromCharCode(parseInt(digits, 16)));
  return Buffer.from(bytes, 'latin1');
}

function decodeBytes(bytes: Uint8Array, charset: string): string | undefined {
  try {
    return new TextDecoder(charset, { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    // An unknown charset, or bytes that are not valid in it.
    return undefined;
  }
}

type Encoding = 'B' | 'Q';

/** Chooses the encoding as AWS does, so that text that is mostly ASCII stays readable. */
function encodingFor(text: string): Encoding {
  let others = 0;
  for (let at = 0; at < text.length; at += 1) if (!ASCII.test(text.charAt(at))) others += 1;
  return text.length - others > others ? 'Q' : 'B';
}

/** Text that does not fit into one word is split in half, at a character boundary. */
function encodedWords(text: string, encoding: Encoding): string {
  const encoded = encoding === 'B' ? Buffer.from(text).toString('base64') : quoted(text);
  const middle = middleOf(text);
  if (encoded.length <= ENCODED_CHARS_MAX || middle === 0) return `=?UTF-8?${encoding}?${encoded}?=`;
  return `${encodedWords(text.slice(0, middle), encoding)} ${encodedWords(text.slice(middle), encoding)}`;
}

function middleOf(text: string): number {
  const middle = text.length >> 1;
  // Never between the halves of a surrogate pair.
  return (text.codePointAt(middle - 1) ?? 0) > 0xffff ? middle - 1 : middle;
}

function quoted(text: string): string {
  return Buffer.from(text)
    .toString('latin1')
    .replace(/[^\u0021-\u007e]|[=?_]/g, (char) =>
      char === ' ' ? '_' : `=${char.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`,
    );
}
