// Wraps a node's operation handlers and shard transfers in tracing spans.

import type { OperationHandler } from '../net/bus/rpc/operation.ts';
import { isPredastoreError } from '../base/core/errors.ts';
import type { NodeId } from '../base/core/ids.ts';
import { isS3Error } from '../contracts/s3-errors.ts';
import type { Span, Tracer } from '../base/platform/tracer.ts';
import type { ShardClient, ShardDownload, ShardUpload } from '../storage/shards/shard-client.ts';

/**
 * The span ends with the answer; the bytes of a body that is read go on after it, in spans of their shards.
 */
export function tracedHandler(tracer: Tracer, handler: OperationHandler): OperationHandler {
  return (call) => {
    const { traceparent, requestId } = call.context;
    const span = tracer.start(call.operation, 'server', traceparent);
    const attributes = { 'aws.request_id': requestId };
    return tracer.within(span, () => ending(span, handler(call), attributes));
  };
}

/** Transfers that belong to a request. What the node does by itself is not traced. */
export function tracedShards(tracer: Tracer, shards: ShardClient): ShardClient {
  const start = (name: string, node: NodeId): Span | undefined =>
    tracer.isWithin ? tracer.start(`${name} node ${node}`, 'client') : undefined;
  return {
    put: async (node, request) => {
      const span = start('put shard', node);
      if (span === undefined) return shards.put(node, request);
      return tracedUpload(span, await failing(span, shards.put(node, request)));
    },
    putSmall: (node, shard) => {
      const span = start('put shard', node);
      const storing = shards.putSmall(node, shard);
      return span === undefined ? storing : ending(span, storing);
    },
    get: async (node, key, range) => {
      const span = start('get shard', node);
      if (span === undefined) return shards.get(node, key, range);
      const outcome = await failing(span, shards.get(node, key, range));
      if (outcome.kind === 'found') return { ...outcome, download: tracedDownload(span, outcome.download) };
      span.end({}, outcome.kind);
      return outcome;
    },
    read: (node, key, range, onLate) => {
      const span = start('get shard', node);
      const read = shards.read(node, key, range, onLate);
      if (span === undefined) return read;
      return failing(span, Promise.resolve(read)).then((bytes) => {
        span.end({}, bytes === undefined ? 'absent' : undefined);
        return bytes;
      });
    },
    stat: (node, keys) => shards.stat(node, keys),
    describe: (node, key) => shards.describe(node, key),
    remove: (node, keys) => shards.remove(node, keys),
    query: (node, question) => shards.query(node, question),
    condition: (node) => shards.condition(node),
    pace: (node, diskKind) => shards.pace(node, diskKind),
    isRedialled: (node) => shards.isRedialled(node),
    stalled: (node, diskKind) => shards.stalled(node, diskKind),
    isLocal: (node) => shards.isLocal(node),
    close: () => shards.close(),
  };
}

function tracedUpload(span: Span, upload: ShardUpload): ShardUpload {
  return {
    write: (chunk) => upload.write(chunk),
    commit: (record) => ending(span, upload.commit(record)),
    abort: (reason) => {
      span.end({}, problemOf(reason));
      upload.abort(reason);
    },
  };
}

function tracedDownload(span: Span, download: ShardDownload): ShardDownload {
  return {
    lengthBytes: download.lengthBytes,
    bytes: untilEnd(span, download.bytes),
    cancel: () => {
      span.end();
      download.cancel();
    },
  };
}

async function* untilEnd(span: Span, bytes: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  try {
    yield* bytes;
  } catch (error) {
    span.end({}, problemOf(error));
    throw error;
  } finally {
    span.end();
  }
}

async function ending<T>(span: Span, work: Promise<T>, attributes = {}): Promise<T> {
  const result = await failing(span, work, attributes);
  span.end(attributes);
  return result;
}

async function failing<T>(span: Span, work: Promise<T>, attributes = {}): Promise<T> {
  try {
    return await work;
  } catch (error) {
    span.end(attributes, problemOf(error));
    throw error;
  }
}

/** The code alone: messages name keys of users. */
function problemOf(error: unknown): string {
  return isS3Error(error) || isPredastoreError(error) ? error.code : 'internal';
}
