// Uploads a file, either in one request or as a resumable multipart upload.
//
// The browser stores nothing about an upload. To resume one, even after the page was closed, the console
// lists the stored parts and skips those whose SHA-256 matches the file.
//
// Invariant: an object is replaced only if `Overwrites` allows that. The server checks it with the write.

import { abortUpload, beginUpload, completeUpload, listParts, listUploads } from '../s3.ts';
import type { Place, StoredPart } from '../s3.ts';
import { describeFailure, fileBodyOf, isRefusal, Refusal, type FileBody, type Session } from '../session.ts';
import { base64 } from '../sign.ts';
import type { Overwrites } from './overwrites.ts';

const MIB = 1024 * 1024;
const PART_BYTES_MIN = 8 * MIB;
const PARTS_MAX = 10_000;
const PARTS_AT_ONCE = 3;
const TRIES_MAX = 5;
const PAUSE_MS = 500;
/**
 * The statuses that are retried: no response (0) and transient server errors. A full store is not retried.
 */
const PASSING: ReadonlySet<number> = new Set([0, 500, 502, 503, 504]);

export type UploadState =
  | { readonly kind: 'waiting' | 'running' | 'stopped' | 'skipped' | 'done' }
  | { readonly kind: 'failed'; readonly reason: string };

type Conditions = Readonly<Record<string, string>>;

export class Upload {
  readonly place: Place;
  readonly file: File;
  readonly #session: Session;
  readonly #overwrites: Overwrites;
  readonly #onChange: () => void;
  readonly #sentBytes = new Map<number, number>();
  #stopping = new AbortController();
  #id: string | undefined;
  #state: UploadState = { kind: 'waiting' };

  constructor(
    session: Session,
    place: Place,
    file: File,
    { overwrites, onChange }: { readonly overwrites: Overwrites; readonly onChange: () => void },
  ) {
    this.#overwrites = overwrites;
    this.#session = session;
    this.place = place;
    this.file = file;
    this.#onChange = onChange;
  }

  get state(): UploadState {
    return this.#state;
  }

  get sentBytes(): number {
    return [...this.#sentBytes.values()].reduce((sum, bytes) => sum + bytes, 0);
  }

  /** Starts or resumes the upload. */
  async run(): Promise<void> {
    this.#stopping = new AbortController();
    this.#sentBytes.clear();
    this.#become({ kind: 'running' });
    try {
      const isSent = (!this.#overwrites.allowsAll && (await this.#create())) || (await this.#replace());
      this.#become({ kind: isSent ? 'done' : 'skipped' });
    } catch (error) {
      // A failed part aborts the others.
      this.#stopping.abort();
      this.#become(
        isRefusal(error, 'Stopped')
          ? { kind: 'stopped' }
          : { kind: 'failed', reason: describeFailure(error) },
      );
    }
  }

  stop(): void {
    this.#stopping.abort();
  }

  /** Aborts the multipart upload on the server. */
  async discard(): Promise<void> {
    this.stop();
    if (this.#id !== undefined && this.#state.kind !== 'done')
      await abortUpload(this.#session, this.place, this.#id);
  }

  #become(state: UploadState): void {
    this.#state = state;
    this.#onChange();
  }

  #sent(part: number, bytes: number): void {
    this.#sentBytes.set(part, bytes);
    this.#onChange();
  }

  /** Returns false if the object exists. */
  async #create(): Promise<boolean> {
    // The server would refuse a large file only after its last part.
    if (this.file.size > PART_BYTES_MIN && (await this.#isKnownToExist())) return false;
    try {
      await this.#send({ 'if-none-match': '*' });
      return true;
    } catch (error) {
      if (isRefusal(error, 'PreconditionFailed')) return false;
      throw error;
    }
  }

  /** Returns false if the user keeps the object. */
  async #replace(): Promise<boolean> {
    const mayReplace = await this.#overwrites.mayReplace(this.place);
    if (mayReplace) await this.#send({});
    else if (this.#id !== undefined) await abortUpload(this.#session, this.place, this.#id);
    return mayReplace;
  }

  async #isKnownToExist(): Promise<boolean> {
    try {
      await this.#session.s3({ method: 'HEAD', ...this.place });
      return true;
    } catch (error) {
      if (error instanceof Refusal) return false;
      throw error;
    }
  }

  #send(conditions: Conditions): Promise<void> {
    return this.file.size <= PART_BYTES_MIN ? this.#sendWhole(conditions) : this.#sendParts(conditions);
  }

  async #sendWhole(conditions: Conditions): Promise<void> {
    const headers = { ...conditions, ...(this.file.type !== '' && { 'content-type': this.file.type }) };
    await this.#put(0, { headers, body: await fileBodyOf(this.file) });
  }

  async #sendParts(conditions: Conditions): Promise<void> {
    const { size } = this.file;
    const partBytes = Math.max(PART_BYTES_MIN, Math.ceil(size / PARTS_MAX / MIB) * MIB);
    const known = await this.#resume(partBytes);
    const id = (this.#id ??= await beginUpload(this.#session, this.place, this.file.type));
    const parts: StoredPart[] = [];
    const numbers = Array.from({ length: Math.ceil(size / partBytes) }, (_, index) => index + 1);
    const send = async (): Promise<void> => {
      for (let number = numbers.shift(); number !== undefined; number = numbers.shift()) {
        const piece = this.file.slice((number - 1) * partBytes, number * partBytes);
        parts[number - 1] = await this.#sendPart(id, number, { piece, stored: known.get(number) });
      }
    };
    await Promise.all(Array.from({ length: PARTS_AT_ONCE }, send));
    await completeUpload(this.#session, this.place, { id, parts, headers: conditions });
  }

  /** Finds an earlier upload of this file to resume, and returns its parts by number. */
  async #resume(partBytes: number): Promise<ReadonlyMap<number, StoredPart>> {
    const { bucket, key } = this.place;
    const open = await listUploads(this.#session, bucket, key).catch((error: unknown) => {
      // A key may be allowed to write but not to list uploads. The whole file is then sent.
      if (isRefusal(error, 'AccessDenied')) return [];
      throw error;
    });
    this.#id = undefined;
    for (const { id } of open.filter((upload) => upload.key === key).reverse()) {
      const parts = await listParts(this.#session, this.place, id);
      // Another client may be sending another file under this name just now.
      if (!(await this.#isOfFile(parts, partBytes))) continue;
      this.#id = id;
      return new Map(parts.map((part) => [part.number, part]));
    }
    return new Map();
  }

  async #isOfFile([first]: readonly StoredPart[], partBytes: number): Promise<boolean> {
    if (first === undefined) return false;
    const piece = this.file.slice((first.number - 1) * partBytes, first.number * partBytes);
    return base64((await fileBodyOf(piece)).digest) === first.digest;
  }

  async #sendPart(
    id: string,
    number: number,
    { piece, stored }: { readonly piece: Blob; readonly stored: StoredPart | undefined },
  ): Promise<StoredPart> {
    if (this.#stopping.signal.aborted) throw new Refusal('Stopped', 0, 'Stopped.');
    const body = await fileBodyOf(piece);
    const digest = base64(body.digest);
    if (stored?.digest === digest && stored.bytes === piece.size) {
      this.#sent(number, piece.size);
      return stored;
    }
    const query = { partNumber: String(number), uploadId: id };
    const tag = await this.#put(number, { query, body });
    return { number, bytes: piece.size, tag, digest };
  }

  /** Sends bytes and returns their ETag. Retries after transient errors and broken connections. */
  async #put(
    part: number,
    call: { query?: Record<string, string>; headers?: Record<string, string>; body: FileBody },
  ): Promise<string> {
    const { signal } = this.#stopping;
    const onSent = (bytes: number): void => this.#sent(part, bytes);
    for (let tries = 1; ; tries += 1) {
      try {
        const answer = await this.#session.s3({ method: 'PUT', ...this.place, ...call, signal, onSent });
        this.#sent(part, call.body.blob.size);
        return answer.header('etag');
      } catch (error) {
        const isTransientFailure = error instanceof Refusal && PASSING.has(error.status);
        if (!isTransientFailure || isRefusal(error, 'Stopped') || tries === TRIES_MAX) throw error;
        await new Promise((resolve) => setTimeout(resolve, PAUSE_MS * 2 ** tries));
      }
    }
  }
}
