// Reads the fields that S3 listings show straight from a packed object record (packed-record.ts).
//
// Unpacking, parsing and validating whole records was a third of the cost of a page. This reader skips what
// is not listed. It gives up on anything unusual, such as an ACL, an escape in a listed text or a missing
// field, and the record is then decoded and validated in full.
//
// Invariant: for a valid record, both ways return the same fields.

import type { ObjectRecord } from '../../contracts/records.ts';
import { isVersionId } from '../../base/core/ids.ts';
import { decodeSummary } from '../records/record-codec.ts';
import { PACKED, unpackMoment } from '../rows/packed-record.ts';
import { bytesOf } from '../rows/row-group.ts';
import { REVISION_BYTES, storedRecord } from '../rows/view-rows.ts';

export type ListedFields = Pick<
  ObjectRecord,
  | 'size'
  | 'etag'
  | 'modified'
  | 'checksums'
  | 'storageClass'
  | 'acl'
  | 'versionId'
  | 'nullVersion'
  | 'deleteMarker'
>;

type Draft = { -readonly [Name in keyof ListedFields]: ListedFields[Name] };

/** `row` is a latin1 string, and its checksum is verified. Throws `metadata-corrupt`. */
export function listedFieldsOf(row: string): ListedFields {
  return new PackedReader(row).read() ?? decodeSummary(storedRecord(bytesOf(row)));
}

const codeOf = (character: string): number => character.charCodeAt(0);
const QUOTE = codeOf('"');
const BACKSLASH = codeOf('\\');
const COMMA = codeOf(',');
const ZERO = codeOf('0');
const NINE = codeOf('9');
const ASCII_MAX = 0x7f;
const HEX_DIGITS = Array.from('0123456789abcdef', codeOf);

const phraseCode = (phrase: string): number => PACKED.firstPhrase + PACKED.phrases.indexOf(phrase);
const SIZE = phraseCode('{"v":1,"size":');
const ETAG = phraseCode(',"etag":"');
const MODIFIED = phraseCode(',"modified":"');
const VERSION_ID = phraseCode(',"versionId":"');
const CRC32 = phraseCode(',"checksums":{"crc32":"');
const CRC64NVME = phraseCode(',"checksums":{"crc64nvme":"');
/** The only phrase that occurs inside a text. It ends the text. */
const OCTET_STREAM = phraseCode('application/octet-stream"');

/** Listed fields that only the full decoder reads when they are named outside of a phrase. */
const DECODED_FIELDS: ReadonlySet<string> = new Set(['acl', 'versionId']);

/** What each byte outside of a text expands to. */
const EXPANSIONS = Array.from({ length: 256 }, (_, code) =>
  code < PACKED.firstPlain ? (PACKED.phrases[code - PACKED.firstPhrase] ?? '') : String.fromCharCode(code),
);
const countIn = (text: string, pattern: RegExp): number => text.match(pattern)?.length ?? 0;
const DEPTH_CHANGES = Int8Array.from(EXPANSIONS, (text) => countIn(text, /[[{]/g) - countIn(text, /[\]}]/g));
const OPENS_TEXT = Uint8Array.from(EXPANSIONS, (text) => countIn(text, /"/g) % 2);

/** Methods return false or undefined to give up. */
class PackedReader {
  readonly #row: string;
  #at = REVISION_BYTES + PACKED.headBytes;
  /** The number of open objects and arrays. */
  #depth = 1;

  constructor(row: string) {
    this.#row = row;
  }

  read(): ListedFields | undefined {
    const fields = this.#head();
    if (fields === undefined) return undefined;
    const row = this.#row;
    while (this.#at < row.length) {
      const code = this.#next();
      const isListed = this.#depth === 1 ? this.#field(code, fields) : undefined;
      if (isListed === false) return undefined;
      if (isListed === true) continue;
      this.#depth += DEPTH_CHANGES[code] ?? 0;
      if (OPENS_TEXT[code] === 1) this.#skipText();
    }
    return this.#depth === 0 && this.#at === row.length ? fields : undefined;
  }

  /** Every writer begins a record with these fields. */
  #head(): Draft | undefined {
    if (this.#row.charCodeAt(REVISION_BYTES) !== PACKED.list || !this.#takes(SIZE)) return undefined;
    const size = this.#count();
    const etag = this.#takes(ETAG) ? this.#text() : undefined;
    const modified = this.#takes(MODIFIED) ? this.#text() : undefined;
    if (size === undefined || etag === undefined || modified === undefined) return undefined;
    return { size, etag, modified };
  }

  /** Reads the field that `code` begins. Undefined: there is none, or its value is to be skipped. */
  #field(code: number, fields: Draft): boolean | undefined {
    if (code === CRC32) return this.#checksums('crc32', fields);
    if (code === CRC64NVME) return this.#checksums('crc64nvme', fields);
    if (code === VERSION_ID) {
      const versionId = this.#text();
      if (!isVersionId(versionId)) return false;
      fields.versionId = versionId;
      return true;
    }
    return code === COMMA && this.#takes(QUOTE) ? this.#namedField(fields) : undefined;
  }

  /** A field whose name is in no phrase. */
  #namedField(fields: Draft): boolean | undefined {
    const name = this.#text();
    switch (name) {
      case 'storageClass': {
        const storageClass = this.#takesAll(':"') ? this.#text() : undefined;
        if (storageClass !== undefined) fields.storageClass = storageClass;
        return storageClass !== undefined;
      }
      case 'nullVersion':
      case 'deleteMarker':
        fields[name] = true;
        return this.#takesAll(':true');
      case 'checksums':
        return this.#takesAll(':{') && this.#checksums(this.#name(), fields);
      default:
        return name === undefined || DECODED_FIELDS.has(name) ? false : undefined;
    }
  }

  /** Continues inside the first checksum. It leaves the closing brace, often in a phrase, to `read`. */
  #checksums(first: string | undefined, fields: Draft): boolean {
    const checksums: Record<string, string> = {};
    fields.checksums = checksums;
    this.#depth += 1;
    for (let name = first; name !== undefined; name = this.#name()) {
      const value = this.#text();
      if (value === undefined) return false;
      checksums[name] = value;
      if (!this.#takes(COMMA)) return EXPANSIONS[this.#peek()]?.startsWith('}') === true;
    }
    return false;
  }

  /** The name of a field whose value is a text, up to the opening quote of that text. */
  #name(): string | undefined {
    const name = this.#takes(QUOTE) ? this.#text() : undefined;
    return this.#takesAll(':"') ? name : undefined;
  }

  #count(): number | undefined {
    const start = this.#at;
    let count = 0;
    for (let code = this.#peek(); code >= ZERO && code <= NINE; code = this.#peek())
      count = 10 * count + (this.#next() - ZERO);
    return this.#at > start && Number.isSafeInteger(count) ? count : undefined;
  }

  /** The rest of a text, if it is ASCII without escapes, lower-case hexadecimal digits or a timestamp. */
  #text(): string | undefined {
    if (this.#takes(PACKED.lowerDigits)) return this.#digits();
    if (this.#takes(PACKED.moment)) return this.#moment();
    const start = this.#at;
    for (let code = this.#next(); code !== QUOTE; code = this.#next())
      if (!(code >= PACKED.firstPlain && code <= ASCII_MAX) || code === BACKSLASH) return undefined;
    return this.#row.slice(start, this.#at - 1);
  }

  #digits(): string {
    const codes = new Array<number>(2 * (this.#next() || 0));
    for (let at = 0; at < codes.length; at += 2) {
      const byte = this.#next();
      codes[at] = HEX_DIGITS[byte >> 4] ?? 0;
      codes[at + 1] = HEX_DIGITS[byte & 0xf] ?? 0;
    }
    return String.fromCharCode(...codes);
  }

  #moment(): string {
    let number = 0;
    for (let read = 0; read < PACKED.momentBytes; read += 1) number = 256 * number + this.#next();
    return unpackMoment(number);
  }

  #skipText(): void {
    while (this.#at < this.#row.length) {
      const code = this.#next();
      if (code === QUOTE || code === OCTET_STREAM) return;
      if (code === BACKSLASH) this.#at += 1;
      else if (code < PACKED.firstPlain) {
        // Digits and timestamps include the closing quote.
        const bytes = code === PACKED.moment ? PACKED.momentBytes : this.#next();
        this.#at += bytes;
        return;
      }
    }
  }

  /** NaN after the end. */
  #peek(): number {
    return this.#row.charCodeAt(this.#at);
  }

  #next(): number {
    this.#at += 1;
    return this.#row.charCodeAt(this.#at - 1);
  }

  #takes(code: number): boolean {
    if (this.#peek() !== code) return false;
    this.#at += 1;
    return true;
  }

  #takesAll(text: string): boolean {
    if (!this.#row.startsWith(text, this.#at)) return false;
    this.#at += text.length;
    return true;
  }
}
