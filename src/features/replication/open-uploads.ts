// Records the multipart uploads that are open at another site, so that the node that takes over after a crash
// resumes them.
//
//   1. An upload is recorded before its first part is sent. Only the destination knows which parts have
//      arrived.
//   2. There is one slot for each concurrent transfer. An upload that is not resumed is aborted when its slot
//      is needed.

import type { VersionAddress } from '../../metadata/tables/version-table.ts';
import type { KvBucket } from '../../net/bus/jetstream/kv-bucket.ts';

export interface OpenUpload extends VersionAddress {
  /** ARN of the destination bucket. */
  readonly to: string;
  readonly uploadId: string;
  /** The ETag that the destination will assign. Absent until the completion begins. */
  readonly completes?: string;
}

export type Transfer = Omit<OpenUpload, 'uploadId' | 'completes'>;

export interface OpenUploadsParts {
  readonly values: Pick<KvBucket, 'read' | 'write'>;
  /** The prefix of the slots' keys. */
  readonly prefix: string;
  /** The number of slots. */
  readonly places: number;
  /** Aborts an upload that no node has resumed. */
  readonly abort: (upload: OpenUpload) => Promise<void>;
}

interface Slot {
  readonly name: string;
  sequence: number;
  upload: OpenUpload | undefined;
  isBusy: boolean;
}

export class OpenUploads {
  readonly #parts: OpenUploadsParts;
  #slots: readonly Slot[] = [];

  constructor(parts: OpenUploadsParts) {
    this.#parts = parts;
  }

  /** Reads the uploads that the previous node left open. */
  async load(): Promise<readonly OpenUpload[]> {
    const names = Array.from({ length: this.#parts.places }, (_, index) => `${this.#parts.prefix}.${index}`);
    this.#slots = await Promise.all(
      names.map(async (name) => {
        const kept = await this.#parts.values.read(name);
        return { name, sequence: kept?.sequence ?? 0, upload: uploadIn(kept?.payload), isBusy: false };
      }),
    );
    return this.#slots.flatMap(({ upload }) => upload ?? []);
  }

  /** The open upload of a transfer, if any. Its slot is busy until `leave` or `forget`. */
  find(transfer: Transfer): OpenUpload | undefined {
    const slot = this.#slotOf(transfer);
    if (slot !== undefined) slot.isBusy = true;
    return slot?.upload;
  }

  async keep(upload: OpenUpload): Promise<void> {
    const slot = this.#slotOf(upload) ?? (await this.#freeSlot());
    // Without a slot the upload continues, but starts again after a crash.
    if (slot === undefined) return;
    slot.isBusy = true;
    await this.#write(slot, upload);
  }

  /** The transfer was interrupted, and can be resumed. */
  leave(transfer: Transfer): void {
    const slot = this.#slotOf(transfer);
    if (slot !== undefined) slot.isBusy = false;
  }

  /** The upload was completed or aborted. */
  async forget(transfer: Transfer): Promise<void> {
    const slot = this.#slotOf(transfer);
    if (slot === undefined) return;
    slot.isBusy = false;
    await this.#write(slot, undefined);
  }

  #slotOf({ bucketId, key, version, to }: Transfer): Slot | undefined {
    return this.#slots.find(
      ({ upload }) =>
        upload?.key === key && upload.version === version && upload.bucketId === bucketId && upload.to === to,
    );
  }

  async #freeSlot(): Promise<Slot | undefined> {
    const slot =
      this.#slots.find(({ upload, isBusy }) => upload === undefined && !isBusy) ??
      this.#slots.find(({ isBusy }) => !isBusy);
    if (slot === undefined) return undefined;
    if (slot.upload === undefined) return slot;
    slot.isBusy = true;
    try {
      await this.#parts.abort(slot.upload);
    } finally {
      slot.isBusy = false;
    }
    return slot;
  }

  async #write(slot: Slot, upload: OpenUpload | undefined): Promise<void> {
    slot.upload = upload;
    const value = upload === undefined ? Buffer.from('{}') : textOf(upload);
    const outcome = await this.#parts.values.write({
      key: slot.name,
      value,
      expectedSequence: slot.sequence,
    });
    // A conflict means that another node has taken over, and owns the slot.
    if (outcome.kind === 'written') slot.sequence = outcome.sequence;
  }
}

/** The key is in base64: JSON escapes can make it six times as long, and a value is limited to 4 KiB. */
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
