// Compresses records losslessly for storage in the view, to about a third of their size.
//
// A record consists mostly of field names and hexadecimal digits. With millions of objects, records make up
// most of the view, so their size decides how much of it fits in memory and how fast another node can fetch
// it.
//
// A packed record begins with the number of its phrase list and its unpacked length (3 bytes). A record that
// an earlier version stored is plain JSON and begins with a brace. Bytes from 0x20 on are literals. Lower
// bytes do not occur in the JSON, and are codes:
//
//   02 n (1 byte) bytes   2n lower-case hexadecimal digits and the closing quote; 03: the same in upper case
//   04 number (6 bytes)   an ISO 8601 timestamp with milliseconds, and the closing quote
//   05 byte               that byte
//   06 to 1F              a phrase of the list

import { PredastoreError } from '../../base/core/errors.ts';
import { DAY_MS } from '../../base/platform/clock.ts';

const FIRST_LIST = 1;
const LENGTH_BYTES = 3;
const HEAD_BYTES = 1 + LENGTH_BYTES;
const MOMENT = 4;
const LITERAL = 5;
const FIRST_PHRASE = 6;
const FIRST_PLAIN = 0x20;
const QUOTE = 0x22;
const ZERO = 0x30;

/** Part of the format: a list with another phrase, or another order, needs another number. */
const PHRASES = [
  '{"v":1,"size":',
  ',"etag":"',
  ',"modified":"',
  ',"headers":{},"meta":{}',
  ',"headers":{"content-type":"',
  '},"meta":{}',
  '},"meta":{"',
  ',"checksums":{"crc32":"',
  ',"checksums":{"crc64nvme":"',
  ',"blobs":[{"write":"',
  '},"blobs":[{"write":"',
  ',"size":',
  ',"k":',
  ',"m":',
  ',"cell":65536,"epoch":',
  ',"nodes":[',
  ']}],"request":"',
  ']},{"write":"',
  ',"versionId":"',
  ',"upload":"',
  ',"parts":[{"number":',
  '},{"number":',
  ',"checksum":"',
  'application/octet-stream"',
].map((phrase) => Buffer.from(phrase));

const PHRASE_BYTES_MAX = Math.max(...PHRASES.map(({ length }) => length));
/** Shorter records are not searched for long texts. */
const LONG_RECORD_BYTES = 16 * 1024;

/** Codes of the phrases that begin with a byte. */
const CODES: readonly (readonly number[])[] = Array.from({ length: 256 }, (_, byte) =>
  PHRASES.flatMap((phrase, at) => (phrase[0] === byte ? [FIRST_PHRASE + at] : [])),
);

interface Alphabet {
  readonly code: number;
  readonly digits: Buffer;
  /** The digit value of each byte, or `NO_DIGIT`. */
  readonly values: Uint8Array;
}

const NO_DIGIT = 0xff;
const DIGITS_MIN = 6;
const DIGITS_MAX = 510;
const LOWER = alphabet(2, '0123456789abcdef');
const UPPER = alphabet(3, '0123456789ABCDEF');

const MOMENT_CHARACTERS = 24;
const MOMENT_BYTES = 6;
/**
 * For each field of a timestamp: its digits, its exclusive upper bound and the byte after it. Together the
 * fields form one six-byte number.
 */
const DATE_FIELDS = [
  { digits: 4, below: 7_000, next: 0x2d },
  { digits: 2, below: 13, next: 0x2d },
  { digits: 2, below: 32, next: 0x54 },
];
const TIME_FIELDS = [
  { digits: 2, below: 24, next: 0x3a },
  { digits: 2, below: 60, next: 0x3a },
  { digits: 2, below: 60, next: 0x2e },
  { digits: 3, below: 1_000, next: 0x5a },
];
const MOMENT_FIELDS = [...DATE_FIELDS, ...TIME_FIELDS];

/** The codes of the format, for readers that do not unpack a whole record. */
export const PACKED = {
  list: FIRST_LIST,
  headBytes: HEAD_BYTES,
  lowerDigits: LOWER.code,
  moment: MOMENT,
  momentBytes: MOMENT_BYTES,
  firstPhrase: FIRST_PHRASE,
  firstPlain: FIRST_PLAIN,
  phrases: PHRASES.map(String),
} as const;

const momentText = Buffer.alloc(MOMENT_CHARACTERS);

/** The timestamp that a packed number stands for. */
export function unpackMoment(number: number): string {
  writeMoment(number, momentText, 0);
  return momentText.toString('latin1');
}

/** Accepts any bytes, but only those that resemble a record get shorter. */
export function packRecord(record: Uint8Array): Buffer {
  return new Packer(record).pack();
}

/** The inverse of `packRecord`. Throws `metadata-corrupt`. */
export function unpackRecord(packed: Buffer): Buffer {
  const [list = FIRST_PLAIN] = packed;
  if (list >= FIRST_PLAIN) return packed;
  if (list !== FIRST_LIST || packed.length < HEAD_BYTES) throw damaged();
  // Scans unpack every row, and object fields or iterators would double the time of this loop.
  const record = Buffer.allocUnsafe(packed.readUIntBE(1, LENGTH_BYTES));
  let from = HEAD_BYTES;
  let to = 0;
  while (from < packed.length) {
    const code = packed[from] ?? 0;
    from += 1;
    if (code >= FIRST_PLAIN) {
      record[to] = code;
      to += 1;
    } else if (code >= FIRST_PHRASE) to = writePhrase(phraseOf(code), record, to);
    else {
      const end = from + argumentBytes(code, packed[from]);
      if (end > packed.length) throw damaged();
      to = writeValue(code, packed.subarray(from, end), record, to);
      from = end;
    }
  }
  if (to !== record.length) throw damaged();
  return record;
}

class Packer {
  readonly #record: Uint8Array;
  readonly #packed: Buffer;
  #from = 0;
  #to = HEAD_BYTES;

  constructor(record: Uint8Array) {
    this.#record = record;
    // At worst each byte takes two.
    this.#packed = Buffer.allocUnsafe(HEAD_BYTES + 2 * record.length);
    this.#packed[0] = FIRST_LIST;
    this.#packed.writeUIntBE(record.length, 1, LENGTH_BYTES);
  }

  pack(): Buffer {
    while (this.#from < this.#record.length) {
      if (!this.#takesPhrase()) this.#takeByte();
      // Only values that follow a quote have a shorter encoding.
      if (this.#record[this.#from - 1] !== QUOTE || this.#takesMoment()) continue;
      if (!this.#takesDigits(LOWER) && !this.#takesDigits(UPPER)) this.#takeLongText();
    }
    return this.#packed.subarray(0, this.#to);
  }

  #put(byte: number): void {
    this.#packed[this.#to] = byte;
    this.#to += 1;
  }

  #takeByte(): void {
    const byte = this.#record[this.#from] ?? 0;
    if (byte < FIRST_PLAIN) this.#put(LITERAL);
    this.#put(byte);
    this.#from += 1;
  }

  /**
   * Copies a long text without looking for phrases. Each phrase has a quote, so none begins far from the next
   * one.
   */
  #takeLongText(): void {
    const record = this.#record;
    if (record.length - this.#from < LONG_RECORD_BYTES) return;
    const end = record.indexOf(QUOTE, this.#from) - PHRASE_BYTES_MAX;
    let at = this.#from;
    while (at < end && (record[at] ?? 0) >= FIRST_PLAIN) at += 1;
    if (at === this.#from) return;
    this.#packed.set(record.subarray(this.#from, at), this.#to);
    this.#to += at - this.#from;
    this.#from = at;
  }

  #takesPhrase(): boolean {
    for (const code of CODES[this.#record[this.#from] ?? 0] ?? []) {
      const phrase = phraseOf(code);
      if (!isAt(this.#record, this.#from, phrase)) continue;
      this.#put(code);
      this.#from += phrase.length;
      return true;
    }
    return false;
  }

  #takesMoment(): boolean {
    let at = this.#from;
    if (this.#record[at + MOMENT_CHARACTERS] !== QUOTE) return false;
    let number = 0;
    for (const { digits, below, next } of MOMENT_FIELDS) {
      let field = 0;
      for (const end = at + digits; at < end; at += 1) {
        const digit = LOWER.values[this.#record[at] ?? 0] ?? NO_DIGIT;
        field = digit < 10 ? 10 * field + digit : below;
      }
      if (field >= below || this.#record[at] !== next) return false;
      number = number * below + field;
      at += 1;
    }
    this.#put(MOMENT);
    this.#to = this.#packed.writeUIntBE(number, this.#to, MOMENT_BYTES);
    this.#from = at + 1;
    return true;
  }

  #takesDigits({ code, values }: Alphabet): boolean {
    const record = this.#record;
    const start = this.#from;
    const valueAt = (at: number): number => values[record[at] ?? 0] ?? NO_DIGIT;
    let end = start;
    while (valueAt(end) !== NO_DIGIT) end += 1;
    const count = end - start;
    if (count < DIGITS_MIN || count > DIGITS_MAX || count % 2 === 1 || record[end] !== QUOTE) return false;
    this.#put(code);
    this.#put(count / 2);
    for (let at = start; at < end; at += 2) this.#put((valueAt(at) << 4) | valueAt(at + 1));
    this.#from = end + 1;
    return true;
  }
}

/** The number of argument bytes after a code that is not a phrase. `next` is the first of them. */
function argumentBytes(code: number, next = 0): number {
  if (code === MOMENT) return MOMENT_BYTES;
  return code === LITERAL ? 1 : 1 + next;
}

// The functions that write to a record return the next offset. Writes past the end are ignored, and the
// length check detects them.

function writePhrase(phrase: Buffer, record: Buffer, to: number): number {
  for (let at = 0; at < phrase.length; at += 1) record[to + at] = phrase[at] ?? 0;
  return to + phrase.length;
}

function writeValue(code: number, value: Buffer, record: Buffer, to: number): number {
  if (code === LITERAL) {
    record[to] = value[0] ?? 0;
    return to + 1;
  }
  const end =
    code === MOMENT
      ? writeMoment(value.readUIntBE(0, MOMENT_BYTES), record, to)
      : writeDigits(code, value, record, to);
  record[end] = QUOTE;
  return end + 1;
}

function writeDigits(code: number, value: Buffer, record: Buffer, to: number): number {
  const { digits } = code === UPPER.code ? UPPER : LOWER;
  let end = to;
  for (let at = 1; at < value.length; at += 1) {
    const byte = value[at] ?? 0;
    record[end] = digits[byte >> 4] ?? 0;
    record[end + 1] = digits[byte & 0xf] ?? 0;
    end += 2;
  }
  return end;
}

function writeMoment(number: number, record: Buffer, to: number): number {
  // Two small integers are much faster to divide than one large number.
  const date = Math.floor(number / DAY_MS);
  const end = to + MOMENT_CHARACTERS;
  const middle = writeFields(TIME_FIELDS, number - date * DAY_MS, record, end);
  writeFields(DATE_FIELDS, date, record, middle);
  return end;
}

/** Writes the fields so that they end at `end`, and returns their start offset. */
function writeFields(fields: typeof DATE_FIELDS, number: number, record: Buffer, end: number): number {
  let rest = number | 0;
  let at = end;
  for (let index = fields.length - 1; index >= 0; index -= 1) {
    const { digits = 0, below = 1, next = 0 } = fields[index] ?? {};
    at -= 1;
    record[at] = next;
    let field = rest % below;
    rest = (rest / below) | 0;
    for (let left = digits; left > 0; left -= 1) {
      at -= 1;
      record[at] = ZERO + (field % 10);
      field = (field / 10) | 0;
    }
  }
  return at;
}

function phraseOf(code: number): Buffer {
  const phrase = PHRASES[code - FIRST_PHRASE];
  if (phrase === undefined) throw damaged();
  return phrase;
}

function isAt(record: Uint8Array, at: number, phrase: Buffer): boolean {
  // Most phrases differ in their third byte.
  if (record[at + 2] !== phrase[2]) return false;
  for (let index = 1; index < phrase.length; index += 1)
    if (record[at + index] !== phrase[index]) return false;
  return true;
}

function alphabet(code: number, text: string): Alphabet {
  const digits = Buffer.from(text);
  // `indexOf` returns -1 for other bytes, which is stored as `NO_DIGIT`.
  const values = Uint8Array.from({ length: 256 }, (_, byte) => digits.indexOf(byte));
  return { code, digits, values };
}

function damaged(): PredastoreError {
  return new PredastoreError('metadata-corrupt', 'a record of the metadata view cannot be unpacked');
}
