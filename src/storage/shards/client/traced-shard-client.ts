// Wraps the transfers of a shard client in tracing spans.

import type { NodeId } from '../../../base/core/ids.ts';
import type { Span, Tracer } from '../../../base/platform/tracer.ts';
import type { ShardClient, ShardDownload, ShardUpload } from '../shard-client.ts';
import { ending, failing, problemOf } from '../../../contracts/span-outcome.ts';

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
    keep: (node, shard) => shards.keep(node, shard),
    remove: (node, keys) => shards.remove(node, keys),
    query: (node, question) => shards.query(node, question),
    condition: (node) => shards.condition(node),
    isRefused: (node) => shards.isRefused(node),
    recheck: (nodes) => shards.recheck(nodes),
    connect: (nodes) => shards.connect(nodes),
    pace: (node, disks) => shards.pace(node, disks),
    probe: (node) => shards.probe(node),
    isRedialled: (node) => shards.isRedialled(node),
    judgement: (node) => shards.judgement(node),
    hasHungDisk: (node, disks) => shards.hasHungDisk(node, disks),
    isLeftOut: (node, disks, waitedMs) => shards.isLeftOut(node, disks, waitedMs),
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
