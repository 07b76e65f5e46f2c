// Parses a listing of objects or versions as it streams in, because some stores return all keys in a single
// response.
//
// XML cannot carry every key, so a listing asks for URL-encoded keys. They are decoded only if the response
// says that it has them, which MinIO does after the entries. Until then the entries are held back.

import { instanceOf, PredastoreError, undefinedOn } from '../../../../base/core/errors.ts';
import { NULL_VERSION } from '../../../../base/core/ids.ts';
import { httpTimeMs, isoTimeMs } from '../../../../base/core/time-text.ts';
import { isS3Error } from '../../../../contracts/s3-errors.ts';
import { parseXml } from '../../../../s3/gateway/xml-parser.ts';
import type { XmlElement } from '../../../../s3/gateway/xml.ts';

export interface ListedEntry {
  readonly key: string;
  /** The id at the source. Undefined in a listing of objects. */
  readonly versionId: string | undefined;
  readonly isLatest: boolean;
  readonly isMarker: boolean;
  readonly sizeBytes: number;
  readonly etag: string;
  /** The listed time, or NaN. Some stores report the time of the request. */
  readonly timeMs: number;
  /** The same, if it is old enough to show whether the object changes. */
  readonly modifiedMs: number | undefined;
}

export interface UnreadableEntry {
  /** The text in the listing, if that cannot be decoded. */
  readonly key: string;
  readonly problem: string;
}

export type Query = Readonly<Record<string, string>>;

interface ListingKind {
  readonly root: string;
  readonly query: Query;
  /** The parameters of the next page, each with the element that has its value. The first is required. */
  readonly markers: readonly (readonly [parameter: string, element: string])[];
}

export const OBJECT_LISTING: ListingKind = {
  root: 'ListBucketResult',
  query: { 'list-type': '2' },
  markers: [['continuation-token', 'NextContinuationToken']],
};
export const VERSION_LISTING: ListingKind = {
  root: 'ListVersionsResult',
  query: { versions: '' },
  markers: [
    ['key-marker', 'NextKeyMarker'],
    ['version-id-marker', 'NextVersionIdMarker'],
  ],
};

export const URL_ENCODED: Query = { 'encoding-type': 'url' };

const ENTRY = /<(Contents|Version|DeleteMarker)>.*?<\/\1>/gs;
const KEY = /<Key>(.*?)<\/Key>/s;
const SAYS_ENCODED = /<EncodingType>\s*url\s*</i;
/** Ten times the page of S3, and the largest that MinIO sends. */
const HELD_ENTRIES_MAX = 10_000;
/** The maximum length of an entry, and of the text around the entries. */
const ENTRY_CHARS_MAX = 64 * 1024;
/**
 * A time this close to the request is unreliable: it may be invented, or hide a second write in the same
 * second.
 */
const TOO_RECENT_MS = 60_000;
/** Earlier times are placeholders. */
export const YEAR_1990_MS = Date.UTC(1990);

export class ListedEntries {
  readonly #decoder = new TextDecoder();
  readonly #kind: ListingKind;
  readonly #askedMs: number;
  readonly #query: Query;
  #text = '';
  /** The text of the listing without its entries. */
  #frame = '';
  /** Undefined until the response shows whether its keys are encoded. */
  #isEncoded: boolean | undefined;
  readonly #held: (readonly [text: string, name: string])[] = [];

  /** `query`: that of the request. `date`: when the source answered, by its own clock. */
  constructor(kind: ListingKind, query: Query, date: string | undefined) {
    this.#kind = kind;
    this.#query = query;
    this.#askedMs = httpTimeMs(date ?? '');
    this.#isEncoded = 'encoding-type' in query ? undefined : false;
  }

  /** Too many entries are held back, and none was returned. The page must be requested without encoding. */
  get isUndecided(): boolean {
    return this.#held.length > HELD_ENTRIES_MAX;
  }

  take(piece: Uint8Array): readonly (ListedEntry | UnreadableEntry)[] {
    this.#text += this.#decoder.decode(piece, { stream: true });
    let from = 0;
    for (const { 0: text, 1: name = '', index } of this.#text.matchAll(ENTRY)) {
      this.#frame += this.#text.slice(from, index);
      from = index + text.length;
      this.#held.push([text, name]);
    }
    this.#text = this.#text.slice(from);
    if (this.#text.length > ENTRY_CHARS_MAX || this.#frame.length > ENTRY_CHARS_MAX) throw notAListing();
    if (this.#isEncoded === undefined && SAYS_ENCODED.test(this.#frame)) this.#isEncoded = true;
    return this.#isEncoded === undefined ? [] : this.#release();
  }

  /** Call it after the last chunk. Returns the remaining entries, and the query of the next page, if any. */
  end(): { readonly rest: readonly (ListedEntry | UnreadableEntry)[]; readonly next: Query | undefined } {
    const frame = this.#frame + this.#text + this.#decoder.decode();
    const root = parseXml(frame, this.#kind.root);
    this.#isEncoded ??= SAYS_ENCODED.test(frame);
    const isTruncated = textIn(root, 'IsTruncated').trim() === 'true';
    return { rest: this.#release(), next: isTruncated ? this.#nextQuery(root) : undefined };
  }

  #nextQuery(root: XmlElement): Query {
    const markers = this.#kind.markers.map(([name, element]) => {
      // Continuation tokens and version ids are never encoded.
      const text = textIn(root, element);
      return [name, name === 'key-marker' ? (this.#decoded(text) ?? '') : text] as const;
    });
    if (markers[0]?.[1] === '') throw notAListing();
    return {
      ...this.#kind.query,
      ...('encoding-type' in this.#query && URL_ENCODED),
      ...Object.fromEntries(markers.filter(([, value]) => value !== '')),
    };
  }

  #release(): readonly (ListedEntry | UnreadableEntry)[] {
    return this.#held.splice(0).map(([text, name]) => {
      try {
        // A parser of XML would turn a carriage return in a key into a line feed.
        return this.#entryOf(parseXml(text.replaceAll('\r', '&#13;'), name));
      } catch (error) {
        if (!isS3Error(error)) throw error;
        const listed = KEY.exec(text)?.[1] ?? '';
        return { key: this.#decoded(listed) ?? listed, problem: 'in XML that is not well-formed' };
      }
    });
  }

  /** AWS and MinIO write a space as `+`, and every store writes a plus as `%2B`. Undefined if not UTF-8. */
  #decoded(text: string): string | undefined {
    if (this.#isEncoded !== true) return text;
    return undefinedOn(instanceOf(URIError), () => decodeURIComponent(text.replaceAll('+', ' ')));
  }

  #entryOf(entry: XmlElement): ListedEntry | UnreadableEntry {
    const [isMarker, isVersion] = [entry.name === 'DeleteMarker', entry.name !== 'Contents'];
    const listed = textIn(entry, 'Key');
    const key = this.#decoded(listed);
    if (!key) return { key: listed, problem: 'with a key that is empty or not UTF-8' };
    const sizeBytes = isMarker ? 0 : sizeIn(entry);
    if (sizeBytes === undefined) return { key, problem: 'without a valid size' };
    const timeMs = isoTimeMs(textIn(entry, 'LastModified'));
    if (isVersion && !(timeMs >= 0)) return { key, problem: 'without a valid time' };
    return {
      key,
      versionId: isVersion ? textIn(entry, 'VersionId') || NULL_VERSION : undefined,
      isLatest: !isVersion || textIn(entry, 'IsLatest').trim() === 'true',
      isMarker,
      sizeBytes,
      etag: isMarker ? '' : textIn(entry, 'ETag').replaceAll('"', ''),
      timeMs,
      modifiedMs: this.#ifReliable(timeMs),
    };
  }

  #ifReliable(timeMs: number): number | undefined {
    return timeMs > YEAR_1990_MS && timeMs < this.#askedMs - TOO_RECENT_MS ? timeMs : undefined;
  }
}

function textIn(element: XmlElement, name: string): string {
  return element.child(name)?.text ?? '';
}

function sizeIn(entry: XmlElement): number | undefined {
  const size = Number(entry.child('Size')?.text ?? Number.NaN);
  return Number.isSafeInteger(size) && size >= 0 ? size : undefined;
}

function notAListing(): PredastoreError {
  return new PredastoreError('peer-protocol', 'the source answers a listing with something else');
}

/** The order of keys in a listing. */
export function compareKeys(one: string, other: string): number {
  return one === other ? 0 : Buffer.compare(Buffer.from(one), Buffer.from(other));
}
