// Parses a bucket listing as it streams in, because some stores return all keys in a single response.

import { PredastoreError } from '../../../../base/core/errors.ts';
import { parseXml } from '../../../../s3/gateway/xml-parser.ts';
import type { XmlElement } from '../../../../s3/gateway/xml.ts';

export interface ListedEntry {
  readonly key: string;
  readonly sizeBytes: number;
  readonly etag: string;
  /** The modification time, if it is plausible. Some stores report the time of the request, or none. */
  readonly modifiedMs: number | undefined;
}

const ENTRY_START = '<Contents>';
const ENTRY_END = '</Contents>';
/** The maximum length of an entry, and of the text around the entries. */
const ENTRY_CHARS_MAX = 64 * 1024;
/**
 * A time this close to the request is unreliable: it may be invented, or hide a second write in the same
 * second.
 */
const TOO_RECENT_MS = 60_000;
const YEAR_1990_MS = Date.UTC(1990);

export class ListedEntries {
  readonly #decoder = new TextDecoder();
  readonly #askedMs: number;
  #text = '';
  /** The text of the listing without its entries. */
  #frame = '';

  /** `date`: when the source answered, by its own clock. */
  constructor(date: string | undefined) {
    this.#askedMs = Date.parse(date ?? '');
  }

  *take(piece: Uint8Array): Generator<ListedEntry> {
    this.#text += this.#decoder.decode(piece, { stream: true });
    let from = 0;
    for (;;) {
      const start = this.#text.indexOf(ENTRY_START, from);
      const end = start < 0 ? -1 : this.#text.indexOf(ENTRY_END, start);
      if (end < 0) break;
      this.#frame += this.#text.slice(from, start);
      from = end + ENTRY_END.length;
      yield this.#entryOf(parseXml(this.#text.slice(start, from), 'Contents'));
    }
    this.#text = this.#text.slice(from);
    if (this.#text.length > ENTRY_CHARS_MAX || this.#frame.length > ENTRY_CHARS_MAX) throw notAListing();
  }

  /** Call it after the last chunk. Returns the token of the next page, if any. */
  next(): string | undefined {
    const root = parseXml(this.#frame + this.#text + this.#decoder.decode(), 'ListBucketResult');
    if (root.child('IsTruncated')?.text.trim() !== 'true') return undefined;
    const token = root.child('NextContinuationToken')?.text;
    if (token === undefined || token === '') throw notAListing();
    return token;
  }

  #entryOf(entry: XmlElement): ListedEntry {
    const key = entry.child('Key')?.text;
    const size = Number(entry.child('Size')?.text ?? Number.NaN);
    if (key === undefined || !Number.isSafeInteger(size) || size < 0) throw notAListing();
    return {
      key,
      sizeBytes: size,
      etag: (entry.child('ETag')?.text ?? '').replaceAll('"', ''),
      modifiedMs: this.#ifReliable(Date.parse(entry.child('LastModified')?.text ?? '')),
    };
  }

  #ifReliable(timeMs: number): number | undefined {
    return timeMs > YEAR_1990_MS && timeMs < this.#askedMs - TOO_RECENT_MS ? timeMs : undefined;
  }
}

function notAListing(): PredastoreError {
  return new PredastoreError('peer-protocol', 'the source answers a listing with something else');
}
