// Passes the bodies that a worker cannot read itself from the main thread to that worker.
//
// The worker asks for each portion when its client has room, and the body chooses the length. So the memory
// budget and the handling of slow clients work as they do on one thread.
//
// Invariant: every body is released, also when its worker ends.

import { present } from '../../base/core/assert.ts';
import { BorrowedBufferBody, BufferBody, releasing, type OutgoingBody } from '../../base/core/body.ts';
import { bodyBuffers } from '../../base/core/buffer-pool.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import { CELL_BYTES } from '../../base/core/limits.ts';
import { TransientMap } from '../../base/core/transient.ts';
import { settled } from '../../base/platform/task.ts';
import type { WindowedBody } from '../../objects/read/open-range.ts';
import { movableBytes, type Channel } from './channel.ts';
import { borrowPortion } from './portions.ts';
import type { DownloadOffer, DownloadPortion, MainMethods, RelayedBody } from './protocol.ts';

const WINDOW_BYTES = 512 * 1024;
/** A body this short needs no memory reservation, and is sent together with the answer. */
const WHOLE_BODY_BYTES_MAX = CELL_BYTES;

/** On the main thread: a body that is read in portions. */
class Download {
  readonly #body: OutgoingBody;
  readonly #source: Pick<OutgoingBody, 'bytes'> & Required<Pick<OutgoingBody, 'take'>>;
  #endRetention: (() => void) | undefined;
  #leftBytes: number;
  #filling: Promise<unknown> = Promise.resolve();

  constructor(body: OutgoingBody) {
    const { lengthBytes, bytes, take } = body;
    this.#body = body;
    this.#source = take === undefined ? new BorrowedBufferBody(lengthBytes, bytes) : { bytes, take };
    this.#leftBytes = lengthBytes;
  }

  async read(): Promise<DownloadPortion> {
    // Retain the body only now, so that one that is never read still frees its reservation after a timeout.
    this.#endRetention ??= this.#body.retain?.();
    const window = bodyBuffers.takeAway(Math.min(this.#leftBytes, this.#windowBytes));
    const filling = this.#fill(window);
    this.#filling = filling;
    const filled = await filling;
    this.#leftBytes -= filled;
    return { bytes: window.subarray(0, filled), mayReadAhead: this.#windowBytes >= WINDOW_BYTES };
  }

  async readAll(): Promise<Uint8Array> {
    const bytes = movableBytes(this.#leftBytes);
    try {
      do this.#leftBytes -= await this.#fill(bytes.subarray(bytes.length - this.#leftBytes));
      while (this.#leftBytes > 0);
      return bytes;
    } finally {
      this.release();
    }
  }

  release(): void {
    this.#endRetention?.();
    if (this.#leftBytes === 0) return;
    const stop = (): unknown => this.#source.bytes[Symbol.asyncIterator]().return?.();
    settled(this.#filling.then(stop, stop), 'the worker has stopped reading the body');
  }

  async #fill(target: Uint8Array): Promise<number> {
    const window = await this.#source.take(target.length);
    window.copyTo(target);
    window.release();
    return window.length;
  }

  get #windowBytes(): number {
    return this.#body.windowBytes?.() ?? WINDOW_BYTES;
  }
}

/** On the main thread: the bodies that one worker may read. */
export class OfferedDownloads {
  readonly #open = new TransientMap<number, Download>();
  #lastId = 0;
  #isClosed = false;

  async relay(body: OutgoingBody): Promise<RelayedBody> {
    return body.lengthBytes <= WHOLE_BODY_BYTES_MAX
      ? { bytes: await new Download(body).readAll(), download: undefined }
      : { bytes: undefined, download: this.#offer(body) };
  }

  #offer(body: OutgoingBody): DownloadOffer {
    const id = (this.#lastId += 1);
    this.#open.set(id, new Download(body));
    if (this.#isClosed) this.release(id);
    return { id, lengthBytes: body.lengthBytes };
  }

  read(id: number): Promise<DownloadPortion> {
    const download = this.#open.get(id);
    return download?.read() ?? Promise.reject(new PredastoreError('cancelled', 'the download was closed'));
  }

  release(id: number): void {
    this.#open.get(id)?.release();
    this.#open.delete(id);
  }

  /** Releases all bodies, also those of calls that are still running. */
  close(): void {
    this.#isClosed = true;
    for (const id of this.#open.keys()) this.release(id);
  }
}

/** In a worker: the body that the main thread has sent or offered. */
export function relayedBody({ bytes, download }: RelayedBody, main: Channel<MainMethods>): WindowedBody {
  return download === undefined
    ? new BufferBody(present(bytes, 'a short body'))
    : offeredDownload(download, main);
}

function offeredDownload({ id, lengthBytes }: DownloadOffer, main: Channel<MainMethods>): WindowedBody {
  let isRetained = false;
  let windowBytes = CELL_BYTES;
  const release = (): void => {
    if (!isRetained) main.tell('releaseDownload', id);
  };
  async function* portions(): AsyncGenerator<Uint8Array> {
    let ahead: Promise<DownloadPortion> | undefined;
    try {
      for (let left = lengthBytes; left > 0;) {
        const { bytes, mayReadAhead }: DownloadPortion = await (ahead ?? main.ask('readDownload', id));
        left -= bytes.length;
        ahead = left > 0 && mayReadAhead ? main.ask('readDownload', id) : undefined;
        if (ahead !== undefined) settled(ahead, 'the next turn of the loop awaits it');
        windowBytes = mayReadAhead ? WINDOW_BYTES : CELL_BYTES;
        yield* borrowPortion(bytes, main);
      }
    } finally {
      release();
    }
  }
  const retain = (): (() => void) => {
    isRetained = true;
    return () => {
      isRetained = false;
      release();
    };
  };
  const { bytes, take } = new BorrowedBufferBody(lengthBytes, releasing(portions(), release));
  return { lengthBytes, bytes, take, windowBytes: () => windowBytes, retain };
}
