// Text encoding helpers: strict UTF-8 decoding, byte strings (latin1) and percent-encoding.
//
// Files and documents must be UTF-8. A lenient decoder would substitute U+FFFD for invalid bytes, and a rule
// for `journalé/` would then silently match nothing.

const documentUtf8 = new TextDecoder('utf-8', { fatal: true });

/** The text of a whole file or document, without a byte-order mark. Undefined if it is not UTF-8 text. */
export function decodeText(bytes: Uint8Array): string | undefined {
  // Latin text in UTF-16 would pass for UTF-8, with every second byte zero.
  if (bytes.includes(0)) return undefined;
  try {
    return documentUtf8.decode(bytes);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ERR_ENCODING_INVALID_ENCODED_DATA') return undefined;
    throw error;
  }
}

// Byte strings (latin1) have one character per byte. Headers, URLs and form fields arrive in this form.
//
// JavaScript's own `trim`, `toLowerCase` and `\s` follow Unicode: they mistake the last byte of "à" for a
// space and the first one of "É" for a capital letter. HTTP and signatures use only ASCII rules.

// eslint-disable-next-line no-control-regex -- all of ASCII
const ASCII = /^[\u0000-\u007f]*$/;
const strictUtf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Decodes a byte string as UTF-8. Throws a TypeError if it is invalid. */
export function textOfBytes(bytes: string): string {
  return ASCII.test(bytes) ? bytes : strictUtf8.decode(Buffer.from(bytes, 'latin1'));
}

/** Encodes a text as a UTF-8 byte string. */
export function bytesOfText(text: string): string {
  return ASCII.test(text) ? text : Buffer.from(text).toString('latin1');
}

/** Removes leading and trailing spaces and tabs. */
export function trimmed(bytes: string): string {
  let start = 0;
  let end = bytes.length;
  while (start < end && isBlank(bytes.charCodeAt(start))) start += 1;
  while (end > start && isBlank(bytes.charCodeAt(end - 1))) end -= 1;
  return bytes.slice(start, end);
}

function isBlank(code: number): boolean {
  return code === 0x20 || code === 0x09;
}

/** Converts A to Z to lower case, and leaves other bytes unchanged. */
export function lowerCased(bytes: string): string {
  if (ASCII.test(bytes)) return bytes.toLowerCase();
  return bytes.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());
}

// S3 uses two forms of percent-encoding.
//
//   in a path   `%HH` is a byte of UTF-8, everything else stands for itself
//   in a form   the same, but a plus is a space: queries, x-amz-tagging, x-amz-copy-source
//
// Split a value before decoding it, because an encoded separator belongs to its part.

/** Throws a URIError if the encoding is malformed. */
export function decodedPath(text: string): string {
  return text.includes('%') ? decodeURIComponent(text) : text;
}

/** Throws a URIError if the encoding is malformed. */
export function decodedForm(text: string): string {
  return decodedPath(text.includes('+') ? text.replaceAll('+', ' ') : text);
}

const PLAIN = /^[A-Za-z0-9\-._~]*$/;

/** Encodes all but the unreserved characters of RFC 3986 as upper-case `%HH`, as signatures require. */
export function percentEncoded(text: string): string {
  if (PLAIN.test(text)) return text;
  return encodeURIComponent(text).replace(
    /[!'()*]/g,
    (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}

/** C0 and C1 controls, DEL, the characters that reorder text, and Unicode's line and paragraph separators. */
const INTERPRETED = /[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/gu;
const SHORT_ESCAPES: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

/** The escapes are those of JSON, so a line of a JSON document keeps its value. */
export function escapedControls(line: string): string {
  return line.replace(
    INTERPRETED,
    (character) => SHORT_ESCAPES[character] ?? `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

/** Quotes a path for a command in a remedy, which an operator may paste into a shell. */
export function shellQuoted(path: string): string {
  return /^[\w./@:+-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`;
}
