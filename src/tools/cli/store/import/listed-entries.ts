// Parses a listing of objects or versions as it streams in, because some stores return all keys in a single
// response.

import { PredastoreError } from '../../../../base/core/errors.ts';
import { NULL_VERSION } from '../../../../base/core/ids.ts';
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

const ENTRY = /<(Contents|Version|DeleteMarker)>.*?<\/\1>/gs;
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
  #text = '';
  /** The text of the listing without its entries. */
  #frame = '';

  /** `date`: when the source answered, by its own clock. */
  constructor(kind: ListingKind, date: string | undefined) {
    this.#kind = kind;
    this.#askedMs = Date.parse(date ?? '');
  }

  *take(piece: Uint8Array): Generator<ListedEntry> {
    this.#text += this.#decoder.decode(piece, { stream: true });
    let from = 0;
    for (const { 0: text, 1: name = '', index } of this.#text.matchAll(ENTRY)) {
      this.#frame += this.#text.slice(from, index);
      from = index + text.length;
      yield this.#entryOf(parseXml(text, name));
    }
    this.#text = this.#text.slice(from);
    if (this.#text.length > ENTRY_CHARS_MAX || this.#frame.length > ENTRY_CHARS_MAX) throw notAListing();
  }

  /** Call it after the last chunk. Returns the query of the next page, if any. */
  next(): Query | undefined {
    const root = parseXml(this.#frame + this.#text + this.#decoder.decode(), this.#kind.root);
    if (root.child('IsTruncated')?.text.trim() !== 'true') return undefined;
    const markers = this.#kind.markers.map(([name, element]) => [name, textIn(root, element)] as const);
    if (markers[0]?.[1] === '') throw notAListing();
    return { ...this.#kind.query, ...Object.fromEntries(markers.filter(([, value]) => value !== '')) };
  }

  #entryOf(entry: XmlElement): ListedEntry {
    const isMarker = entry.name === 'DeleteMarker';
    const key = textIn(entry, 'Key');
    const size = isMarker ? 0 : Number(entry.child('Size')?.text ?? Number.NaN);
    if (key === '' || !Number.isSafeInteger(size) || size < 0) throw notAListing();
    const isVersion = entry.name !== 'Contents';
    const timeMs = Date.parse(textIn(entry, 'LastModified'));
    return {
      key,
      versionId: isVersion ? textIn(entry, 'VersionId') || NULL_VERSION : undefined,
      isLatest: !isVersion || textIn(entry, 'IsLatest').trim() === 'true',
      isMarker,
      sizeBytes: size,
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

export function notAListing(): PredastoreError {
  return new PredastoreError('peer-protocol', 'the source answers a listing with something else');
}

/** The order of keys in a listing. */
export function compareKeys(one: string, other: string): number {
  return one === other ? 0 : Buffer.compare(Buffer.from(one), Buffer.from(other));
}
