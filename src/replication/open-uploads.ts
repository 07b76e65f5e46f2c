// Uploads in parts that are open at other sites, remembered in the cluster: whoever copies after a crash goes on with them.
//
//   1. An upload is remembered before its first part goes. Which parts have arrived only the other site knows.
//   2. There are as many places as copies under way. One that nobody goes on with is ended at its site when its place is needed.

import type { KvBucket } from '../bus/kv-bucket.ts';

export interface OpenUpload {
  readonly bucketId: string;
  readonly key: string;
  readonly version: string;
  /** ARN of the bucket that it goes to. */
  readonly to: string;
  readonly uploadId: string;
  /** Entity tag that the other site will give; absent: its completion has not begun. */
  readonly completes?: string;
}

export type Transfer = Omit<OpenUpload, 'uploadId' | 'completes'>;

export interface OpenUploadsParts {
  readonly values: Pick<KvBucket, 'read' | 'write'>;
  /** Begins the names of the places. */
  readonly prefix: string;
  readonly places: number;
  /** Ends an upload that nobody goes on with. */
  readonly abort: (upload: OpenUpload) => Promise<void>;
}

interface Place {
  readonly name: string;
  sequence: number;
  upload: OpenUpload | undefined;
  isBusy: boolean;
}

export class OpenUploads {
  readonly #parts: OpenUploadsParts;
  #places: readonly Place[] = [];

  constructor(parts: OpenUploadsParts) {
    this.#parts = parts;
  }

  /** What the node before left open. */
  async load(): Promise<readonly OpenUpload[]> {
    const names = Array.from({ length: this.#parts.places }, (_, index) => `${this.#parts.prefix}.${index}`);
    this.#places = await Promise.all(
      names.map(async (name) => {
        const kept = await this.#parts.values.read(name);
        return { name, sequence: kept?.sequence ?? 0, upload: uploadIn(kept?.payload), isBusy: false };
      }),
    );
    return this.#places.flatMap(({ upload }) => upload ?? []);
  }

  /** The upload of a transfer that begins, or goes on. */
  find(transfer: Transfer): OpenUpload | undefined {
    const place = this.#placeOf(transfer);
    if (place !== undefined) place.isBusy = true;
    return place?.upload;
  }

  async keep(upload: OpenUpload): Promise<void> {
    const place = this.#placeOf(upload) ?? (await this.#freePlace());
    // Without a place a crash costs what has arrived, and no more.
    if (place === undefined) return;
    place.isBusy = true;
    await this.#write(place, upload);
  }

  /** A break: somebody may go on. */
  leave(transfer: Transfer): void {
    const place = this.#placeOf(transfer);
    if (place !== undefined) place.isBusy = false;
  }

  /** It is completed, or ended. */
  async forget(transfer: Transfer): Promise<void> {
    const place = this.#placeOf(transfer);
    if (place === undefined) return;
    place.isBusy = false;
    await this.#write(place, undefined);
  }

  #placeOf({ bucketId, key, version, to }: Transfer): Place | undefined {
    return this.#places.find(
      ({ upload }) =>
        upload?.key === key && upload.version === version && upload.bucketId === bucketId && upload.to === to,
    );
  }

  async #freePlace(): Promise<Place | undefined> {
    const place =
      this.#places.find(({ upload, isBusy }) => upload === undefined && !isBusy) ??
      this.#places.find(({ isBusy }) => !isBusy);
    if (place === undefined) return undefined;
    if (place.upload === undefined) return place;
    place.isBusy = true;
    try {
      await this.#parts.abort(place.upload);
    } finally {
      place.isBusy = false;
    }
    return place;
  }

  async #write(place: Place, upload: OpenUpload | undefined): Promise<void> {
    place.upload = upload;
    const value = upload === undefined ? Buffer.from('{}') : textOf(upload);
    const outcome = await this.#parts.values.write({
      key: place.name,
      value,
      expectedSequence: place.sequence,
    });
    // Another node copies by now: what is open is its business.
    if (outcome.kind === 'written') place.sequence = outcome.sequence;
  }
}

/** Keys may have characters that JSON makes six of, and a value has 4 KiB. */
function textOf({ key, ...upload }: OpenUpload): Buffer {
  return Buffer.from(JSON.stringify({ v: 1, ...upload, key: Buffer.from(key).toString('base64') }));
}

function uploadIn(payload: Uint8Array | undefined): OpenUpload | undefined {
  if (payload === undefined || payload.length === 0) return undefined;
  const { v, key, ...upload } = JSON.parse(Buffer.from(payload).toString()) as Partial<OpenUpload> & {
    readonly v?: number;
  };
  if (v !== 1 || key === undefined) return undefined;
  return { ...(upload as OpenUpload), key: Buffer.from(key, 'base64').toString() };
}
