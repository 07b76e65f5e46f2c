// Several S3 stores of this machine under the same loads, in turns: rate, CPU and latency of each, as a table in Markdown.
//
//   node dist/scripts/bench/s3-table.js [--turns 7] [--duration 2] [--rows 'ROW;…'] [--ca FILE] NAME=ENDPOINT[,PID…] …
//
// The first store is what the others are compared with. With the numbers of its server processes the table has their CPU time for a request. All
// stores take the credentials of AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and the region of AWS_DEFAULT_REGION.

import { readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { compare, type Store, type Work } from './load/turns.ts';

const KIB = 1024;
const MIB = 1024 * KIB;

const SMALL_PUTS: Work = { operation: 'put', sizeBytes: 4 * KIB, objects: 1000 };
const LARGE_PUTS: Work = { operation: 'put', sizeBytes: 4 * MIB, objects: 60 };
const LARGE_GETS: Work = { operation: 'get', sizeBytes: 4 * MIB, objects: 60 };
const RANGES: Work = { ...LARGE_GETS, rangeBytes: 64 * KIB };
const GUEST: Work = { ...RANGES, connections: 1 };
const BLOCKS: Work = { ...GUEST, rangeBytes: 4 * KIB };

const ROWS: Readonly<Record<string, Work>> = {
  'PUT 4 KiB': SMALL_PUTS,
  'PUT 4 KiB, alone': { ...SMALL_PUTS, connections: 1 },
  'GET 4 KiB': { operation: 'get', sizeBytes: 4 * KIB, objects: 500 },
  'GET 4 KiB, alone': { operation: 'get', sizeBytes: 4 * KIB, objects: 500, connections: 1 },
  'list 1000 keys': { operation: 'list', sizeBytes: KIB, objects: 1000 },
  '64 KiB of 4 MiB': RANGES,
  '64 KiB of 4 MiB, alone': GUEST,
  '64 KiB of 4 MiB, uncached': { ...RANGES, order: 'once' },
  '64 KiB in sequence': { ...RANGES, order: 'sequential' },
  '64 KiB in sequence, alone': { ...GUEST, order: 'sequential' },
  '4 KiB of 4 MiB, alone': BLOCKS,
  '4 KiB of 4 MiB, uncached, alone': { ...BLOCKS, order: 'once' },
  '4 KiB in sequence, alone': { ...BLOCKS, order: 'sequential' },
  '64 KiB beside small PUTs': { ...GUEST, beside: { ...SMALL_PUTS, connections: 1 } },
  '64 KiB beside large PUTs': { ...GUEST, beside: { ...LARGE_PUTS, connections: 16 } },
  '64 KiB beside large GETs': { ...GUEST, beside: { ...LARGE_GETS, connections: 16 } },
  'PUT 1 MiB': { operation: 'put', sizeBytes: MIB, objects: 200 },
  'GET 1 MiB': { operation: 'get', sizeBytes: MIB, objects: 200 },
  'GET 1 MiB, alone': { operation: 'get', sizeBytes: MIB, objects: 200, connections: 1 },
  'PUT 4 MiB': LARGE_PUTS,
  'PUT 4 MiB, alone': { ...LARGE_PUTS, connections: 1 },
  'GET 4 MiB': LARGE_GETS,
};

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    turns: { type: 'string', default: '7' },
    duration: { type: 'string', default: '2' },
    ca: { type: 'string' },
    rows: { type: 'string' },
  },
});

function storeOf(text: string): Store {
  const [, name, endpoint, pids = ''] = /^([^=]+)=([^,]+)(?:,(.*))?$/.exec(text) ?? [];
  if (name === undefined || endpoint === undefined) throw new Error(`not a store: ${text}`);
  const url = new URL(endpoint);
  if (!/^(127\.|localhost$|\[::1\]$)/.test(url.hostname)) throw new Error('only endpoints of this machine');
  return {
    name,
    endpoint: url,
    pids: pids.split(',').filter((pid) => pid !== ''),
    ca: values.ca === undefined ? undefined : readFileSync(values.ca),
    identity: {
      accessKeyId: process.env['AWS_ACCESS_KEY_ID'] ?? '',
      secretAccessKey: process.env['AWS_SECRET_ACCESS_KEY'] ?? '',
      region: process.env['AWS_DEFAULT_REGION'] ?? 'us-east-1',
    },
  };
}

const wanted = values.rows?.split(';');
await compare(
  positionals.map(storeOf),
  Object.entries(ROWS).filter(([name]) => wanted?.includes(name) ?? true),
  { turns: Number(values.turns), durationMs: Number(values.duration) * 1000 },
);
