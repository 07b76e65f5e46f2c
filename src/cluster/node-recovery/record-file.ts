// Reads and writes the file in which a recovery carries a node's shard records to another machine.
//
// The format is gzipped JSON lines: `{ "v": 1, "node": 2 }`, then `{ "write", "index", "seal" }` for each
// shard, then `{ "shards": <count> }`. The first line also has `"partial": true` if a disk was not read.
// A shard has `"known": true` if the view of the node knows its write.
//
// Invariants:
//   1. A truncated or malformed file is rejected as a whole, because the rebuild would treat the missing
//      shards as deleted.

import { createReadStream } from 'node:fs';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createGunzip, createGzip } from 'node:zlib';
import { invalidConfig, messageOf } from '../../base/core/errors.ts';
import { nodeId, parseWriteId, type NodeId } from '../../base/core/ids.ts';
import type { FoundShard } from '../../objects/recovery/embedded-record-table.ts';

export async function writeRecordFile(
  node: NodeId,
  shards: AsyncIterable<FoundShard>,
  to: Writable,
  isPartial = false,
): Promise<number> {
  let count = 0;
  async function* lines(): AsyncGenerator<string> {
    yield `${JSON.stringify({ v: 1, node, ...(isPartial && { partial: true }) })}\n`;
    for await (const { write, index, seal, isKnown } of shards) {
      count += 1;
      const line = { write, index, seal: Buffer.from(seal).toString('utf8') };
      yield `${JSON.stringify(isKnown === true ? { ...line, known: true } : line)}\n`;
    }
    yield `${JSON.stringify({ shards: count })}\n`;
  }
  await pipeline(lines, createGzip(), to);
  return count;
}

export interface RecordFileHandlers {
  readonly node: (node: NodeId, isPartial: boolean) => void;
  readonly shard: (shard: FoundShard) => void;
}

/** Throws `invalid-config` for an incomplete or damaged file. */
export async function readRecordFile(path: string, handlers: RecordFileHandlers): Promise<void> {
  const input: Readable = createReadStream(path).pipe(createGunzip());
  let node: NodeId | undefined;
  let shards = 0;
  let isWhole = false;
  try {
    for await (const line of createInterface({ input })) {
      const fields = JSON.parse(line) as Readonly<Record<string, unknown>>;
      if (node === undefined) {
        if (fields['v'] !== 1) throw new Error('it is of an unknown version');
        node = nodeId(Number(fields['node']));
        handlers.node(node, fields['partial'] === true);
      } else if (fields['write'] === undefined) {
        isWhole = fields['shards'] === shards;
      } else {
        shards += 1;
        handlers.shard(shardOf(node, fields));
      }
    }
  } catch (error) {
    throw invalidConfig(`${path} cannot be read: ${messageOf(error)}`, error);
  }
  if (!isWhole) throw invalidConfig(`${path} was cut off: repeat \`predastore recover --apply\` on its node`);
}

function shardOf(node: NodeId, { write, index, seal, known }: Readonly<Record<string, unknown>>): FoundShard {
  return {
    node,
    write: parseWriteId(String(write)),
    index: Number(index),
    seal: Buffer.from(String(seal), 'utf8'),
    ...(known === true && { isKnown: true }),
  };
}
