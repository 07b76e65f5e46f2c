// The client side of shard protocol v1. It implements ShardPeer for a remote node, with one stream per
// request.

import { PredastoreError } from '../../../base/core/errors.ts';
import {
  SHARD_KEYS_PER_REQUEST_MAX,
  SHARD_COALESCE_BYTES,
  SHARD_RECORD_BYTES_MAX,
} from '../../../base/core/limits.ts';
import type { ByteRange } from '../../../base/core/body.ts';
import type { ShardKey, ShardOnDisks } from '../../../base/core/shard-key.ts';
import { assert } from '../../../base/core/assert.ts';
import { settled } from '../../../base/platform/task.ts';
import {
  type AppendRequest,
  type CommitReceipt,
  type ShortRead,
  type SmallShard,
  shardTooShort,
} from '../../../base/core/shard-requests.ts';
import { RemoteOperation, type ShardTransfer, type ShortCall } from './remote-operation.ts';
import {
  DESCRIPTION_HEAD_BYTES,
  GET_REPLY_BYTES,
  PUT_REPLY_BYTES,
  QUERY_REPLY_BYTES_MAX,
  REMOVE_REPLY_BYTES,
  decodeCount,
  decodeDescriptionHead,
  decodeHeld,
  decodePutFlags,
  decodeShardLength,
  encodeClosingRecord,
  encodeRequest,
  encodeSmallPut,
  expectBytes,
  type ShardOperation,
  type ShardRequest,
} from '../wire-format.ts';
import type { Exchange } from '../exchange.ts';
import type { NodeLink } from './node-link.ts';
import type { OperationRecorder } from './operation-metrics.ts';
import type {
  ShardDescription,
  ShardGetOutcome,
  ShardUpload,
  ShardPeer,
  ShardDownload,
} from '../shard-client.ts';
import { NO_MORE_BYTES, pulledBytes } from '../pulled-bytes.ts';

const UNRECORDED: OperationRecorder = { began: () => {}, ended: () => {} };
/** A lookup that has taken this long was probably lost. */
const LOOKUP_MS = 20;

export class RemotePeer implements ShardPeer {
  readonly #link: NodeLink;
  readonly #record: OperationRecorder;

  constructor(link: NodeLink, record: OperationRecorder) {
    this.#link = link;
    this.#record = record;
  }

  async put(put: AppendRequest): Promise<ShardUpload> {
    const operation = new RemoteOperation('put', this.#link, this.#record, {
      disks: put,
      lengthBytes: put.lengthBytes,
    });
    try {
      await operation.ready();
      return new RemoteUpload(operation, put);
    } catch (error) {
      throw operation.fail(error);
    }
  }

  putSmall(shard: SmallShard): Promise<CommitReceipt> {
    return this.#call('put', {
      request: encodeSmallPut(shard),
      disks: shard,
      lengthBytes: shard.lengthBytes,
      replyBytesMax: PUT_REPLY_BYTES - 1,
      decode: (reply) => {
        if (reply === undefined) throw absentUpload();
        const [flags = 0] = expectBytes(reply, PUT_REPLY_BYTES - 1);
        return decodePutFlags(flags);
      },
    });
  }

  async get(key: ShardOnDisks, range: ByteRange): Promise<ShardGetOutcome> {
    const rangeBytes = range.end - range.start;
    const operation = new RemoteOperation('get', this.#link, this.#record, {
      disks: key,
      lengthBytes: rangeBytes,
    });
    try {
      const exchange = operation.openAtOnce() ?? (await operation.open());
      await exchange.finish(encodeRequest({ kind: 'get', key, range }));
      if ((await operation.status(exchange)) === 'absent') {
        await exchange.expectEnd();
        operation.succeed('absent');
        return { kind: 'absent' };
      }
      const shardBytes = decodeShardLength(await exchange.take(GET_REPLY_BYTES - 1));
      if (shardBytes < range.end) throw shardTooShort();
      const download = new RemoteDownload(operation, exchange, { shardBytes, rangeBytes });
      if (rangeBytes === 0) await download.complete();
      return { kind: 'found', download };
    } catch (error) {
      throw operation.fail(error);
    }
  }

  read(key: ShardOnDisks, range: ByteRange): Promise<ShortRead | undefined> {
    const rangeBytes = range.end - range.start;
    return this.#call('get', {
      request: encodeRequest({ kind: 'get', key, range }),
      disks: key,
      lengthBytes: rangeBytes,
      replyBytesMax: GET_REPLY_BYTES - 1 + rangeBytes,
      decode: (reply) => {
        if (reply === undefined) return undefined;
        const lengthBytes = decodeShardLength(headOf(reply, GET_REPLY_BYTES - 1));
        if (lengthBytes < range.end) throw shardTooShort();
        return { lengthBytes, bytes: expectBytes(reply.subarray(GET_REPLY_BYTES - 1), rangeBytes) };
      },
    });
  }

  async stat(keys: readonly ShardKey[]): Promise<readonly boolean[]> {
    const held: boolean[] = [];
    for (const batch of batches(keys)) {
      held.push(...(await this.#ask({ kind: 'stat', keys: batch }, batch.length, decodeHeld)));
    }
    return held;
  }

  describe(key: ShardKey): Promise<ShardDescription | undefined> {
    return this.#call('describe', {
      request: encodeRequest({ kind: 'describe', key }),
      replyBytesMax: DESCRIPTION_HEAD_BYTES + SHARD_RECORD_BYTES_MAX,
      decode: (reply) => {
        if (reply === undefined) return undefined;
        const { recordBytes, ...head } = decodeDescriptionHead(headOf(reply, DESCRIPTION_HEAD_BYTES));
        const record = expectBytes(reply.subarray(DESCRIPTION_HEAD_BYTES), recordBytes);
        return { ...head, record: Buffer.from(record) };
      },
    });
  }

  keep(shard: ShardOnDisks): Promise<boolean> {
    return this.#ask({ kind: 'keep', shard }, 1, (reply) => decodeHeld(reply).includes(true));
  }

  async remove(keys: readonly ShardKey[]): Promise<number> {
    let removed = 0;
    for (const batch of batches(keys)) {
      removed += await this.#ask({ kind: 'remove', keys: batch }, REMOVE_REPLY_BYTES - 1, decodeCount);
    }
    return removed;
  }

  /** Looks for a published answer first. Without one it asks on a stream, which also reports any failure. */
  query(question: Uint8Array): Promise<Uint8Array> {
    const link = this.#link;
    const { lookUp } = link;
    if (lookUp === undefined) return this.#queryOnStream(question);
    return new Promise((resolve) => {
      const cancel = lookUp(question, (answer) => {
        timer.cancel();
        if (answer !== undefined) link.answered('query');
        resolve(answer ?? this.#queryOnStream(question));
      });
      const timer = link.timeouts.after(LOOKUP_MS, () => {
        cancel();
        resolve(this.#queryOnStream(question));
      });
    });
  }

  #queryOnStream(question: Uint8Array): Promise<Uint8Array> {
    return this.#call('query', {
      request: encodeRequest({ kind: 'query', question }),
      replyBytesMax: QUERY_REPLY_BYTES_MAX,
      decode: (reply) => requirePresent('query', reply),
    });
  }

  /** One request without a body and a reply of known length. */
  #ask<T>(request: ShardRequest, replyBytes: number, decode: (reply: Uint8Array) => T): Promise<T> {
    return this.#call(request.kind, {
      request: encodeRequest(request),
      replyBytesMax: replyBytes,
      decode: (reply) => decode(expectBytes(requirePresent(request.kind, reply), replyBytes)),
    });
  }

  #call<T>(kind: ShardOperation, call: ShortCall<T> & ShardTransfer): Promise<T> {
    const record = kind === 'query' ? UNRECORDED : this.#record;
    return new Promise((resolve, reject) =>
      new RemoteOperation(kind, this.#link, record, call).call(call, resolve, reject),
    );
  }
}

function requirePresent(kind: ShardOperation, reply: Uint8Array | undefined): Uint8Array {
  if (reply !== undefined) return reply;
  throw new PredastoreError('peer-protocol', `unexpected status "absent" in the reply to a ${kind}`);
}

function headOf(reply: Uint8Array, lengthBytes: number): Uint8Array {
  return expectBytes(reply.subarray(0, lengthBytes), lengthBytes);
}

function* batches(keys: readonly ShardKey[]): Generator<readonly ShardKey[]> {
  for (let first = 0; first < keys.length; first += SHARD_KEYS_PER_REQUEST_MAX) {
    yield keys.slice(first, first + SHARD_KEYS_PER_REQUEST_MAX);
  }
}

/**
 * Streams a byte range of a shard from a remote node, at the speed of its reader.
 *
 * Invariants:
 *   D1. The reader gets exactly the range or an error. The end of the stream is verified before the last
 *       chunk is returned.
 *   D2. Only one chunk is buffered here. The flow control of the stream holds back the rest.
 *   D3. The stream is released as soon as the download completes, fails or is cancelled.
 */
class RemoteDownload implements ShardDownload {
  readonly lengthBytes: number;
  readonly bytes: AsyncIterable<Uint8Array>;
  readonly #operation: RemoteOperation;
  readonly #exchange: Exchange;
  #remaining: number;
  #failure: PredastoreError | undefined;

  constructor(
    operation: RemoteOperation,
    exchange: Exchange,
    size: { readonly shardBytes: number; readonly rangeBytes: number },
  ) {
    this.#operation = operation;
    this.#exchange = exchange;
    this.lengthBytes = size.shardBytes;
    this.#remaining = size.rangeBytes;
    this.bytes = pulledBytes({ next: () => this.#next(), cancel: () => this.cancel() });
  }

  cancel(): void {
    if (this.#operation.ended) return;
    this.#failure = this.#operation.fail(new PredastoreError('cancelled', 'the download was cancelled'));
  }

  async #next(): Promise<IteratorResult<Uint8Array, undefined>> {
    if (this.#failure !== undefined) throw this.#failure;
    this.#exchange.giveBack();
    if (this.#remaining === 0) return NO_MORE_BYTES;
    try {
      const value = await this.#exchange.portion(this.#remaining);
      this.#remaining -= value.length;
      if (this.#remaining === 0) await this.complete();
      return { done: false, value };
    } catch (error) {
      this.#failure ??= this.#operation.fail(error);
      throw this.#failure;
    }
  }

  /** Checks the end of the stream and releases it. */
  async complete(): Promise<void> {
    await this.#exchange.expectEnd();
    this.#operation.succeed('ok');
  }
}

function absentUpload(): PredastoreError {
  return new PredastoreError('peer-protocol', 'unexpected status "absent" in the reply to an upload');
}

/**
 * Uploads one shard to a remote node.
 *
 * A small shard is buffered until its commit and sent in one write: request, data, record and end of stream.
 * A large shard is streamed while the reply is already being read, so that an early error such as a full disk
 * stops the upload immediately.
 *
 * Invariants:
 *   U1. No stream is opened until there is something to send, so waiting for a slow body holds no stream.
 *   U2. The record is sent only after exactly the announced number of bytes. Without the record the node
 *       never commits.
 */
class RemoteUpload implements ShardUpload {
  readonly #operation: RemoteOperation;
  readonly #lengthBytes: number;
  /** What has not been sent yet: the request, and the data of a small shard. */
  #held: Uint8Array[];
  #takenBytes = 0;
  #exchange: Exchange | undefined;
  #reply: Promise<CommitReceipt> | undefined;
  #committing = false;
  #failure: PredastoreError | undefined;

  constructor(operation: RemoteOperation, put: AppendRequest) {
    this.#operation = operation;
    this.#lengthBytes = put.lengthBytes;
    this.#held = [encodeRequest({ kind: 'put', put })];
  }

  async write(chunk: Uint8Array): Promise<void> {
    if (this.#failure !== undefined) throw this.#failure;
    this.#takenBytes += chunk.length;
    assert(this.#takenBytes <= this.#lengthBytes, 'more bytes than the shard was announced with');
    if (this.#lengthBytes <= SHARD_COALESCE_BYTES) {
      this.#held.push(Buffer.from(chunk));
      return;
    }
    if (chunk.length === 0) return;
    try {
      const exchange = this.#exchange ?? (await this.#start());
      await exchange.send(chunk);
    } catch (error) {
      throw this.#fail(error);
    }
  }

  async commit(record: Uint8Array): Promise<CommitReceipt> {
    if (this.#failure !== undefined) throw this.#failure;
    assert(this.#takenBytes === this.#lengthBytes, 'fewer bytes than the shard was announced with');
    this.#committing = true;
    try {
      const tail = encodeClosingRecord(record);
      const last = this.#held.length === 0 ? tail : Buffer.concat([...this.#held, tail]);
      this.#held = [];
      const exchange = this.#exchange ?? (await this.#open());
      await exchange.finish(last);
      const receipt = await exchange.waitFor(this.#listen(exchange));
      this.#operation.succeed('ok');
      return receipt;
    } catch (error) {
      throw this.#fail(error);
    }
  }

  abort(reason: Error): void {
    const cancelled = new PredastoreError('cancelled', 'the upload was cancelled', reason);
    this.#failure ??= cancelled;
    this.#held = [];
    this.#operation.fail(cancelled);
  }

  async #start(): Promise<Exchange> {
    const exchange = await this.#open();
    this.#listenEarly(exchange);
    const request = this.#held.pop();
    if (request !== undefined) await exchange.send(request);
    return exchange;
  }

  async #open(): Promise<Exchange> {
    this.#exchange = this.#operation.openAtOnce(false) ?? (await this.#operation.open(false));
    return this.#exchange;
  }

  #listen(exchange: Exchange): Promise<CommitReceipt> {
    this.#reply ??= this.#readReply(exchange);
    return this.#reply;
  }

  /** A reply before the commit can only be a refusal; it must free a write that waits for credit. */
  #listenEarly(exchange: Exchange): void {
    const early = this.#listen(exchange).then(
      () => {
        if (!this.#committing)
          this.#fail(new PredastoreError('peer-protocol', 'the node replied before the upload ended'));
      },
      (error: unknown) => this.#fail(error),
    );
    settled(early, 'failures are kept for the next call');
  }

  async #readReply(exchange: Exchange): Promise<CommitReceipt> {
    const status = await this.#operation.status(exchange);
    if (status === 'absent') throw absentUpload();
    const [flags = 0] = await exchange.take(PUT_REPLY_BYTES - 1);
    await exchange.expectEnd();
    return decodePutFlags(flags);
  }

  #fail(error: unknown): PredastoreError {
    this.#failure ??= this.#operation.fail(error);
    return this.#failure;
  }
}
