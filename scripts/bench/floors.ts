// Measures the minimum CPU time for a MiB in any server: TLS, MD5, encryption, erasure coding and kernel
// copies, and their sum for a write and a read with RS(2,1) on three nodes. scripts/bench/s3-table.ts
// measures real nodes. Usage: node dist/scripts/bench/floors.js

import { createCipheriv, createHash, createSecretKey, randomBytes } from 'node:crypto';
import { closeSync, mkdtempSync, openSync, readSync, rmSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { WriteId } from '../../src/base/core/ids.ts';
import { CELL_BYTES } from '../../src/base/core/limits.ts';
import { FRAGMENT_BYTES, WINDOW_FRAGMENTS } from '../../src/storage/segments/format/extent.ts';
import { FragmentRuns } from '../../src/storage/segments/format/fragment-runs.ts';
import { createErasureCode } from '../../src/storage/shards/erasure/reed-solomon.ts';

const MIB = 1024 * 1024;
const ROUNDS = 40;
const CALLS = 20;

/** Milliseconds for a MiB in the best round. */
function costMs(bytes: number, work: () => unknown): number {
  let least = Infinity;
  for (let round = 0; round < ROUNDS; round += 1) {
    const before = process.cpuUsage();
    for (let call = 0; call < CALLS; call += 1) work();
    const { user, system } = process.cpuUsage(before);
    least = Math.min(least, (user + system) / 1000 / CALLS / (bytes / MIB));
  }
  return least;
}

const body = randomBytes(MIB);
const target = Buffer.alloc(MIB);
const [tlsKey, nonce] = [randomBytes(16), randomBytes(12)];
const tls = costMs(MIB, () => createCipheriv('aes-128-gcm', tlsKey, nonce).update(body));
const md5 = costMs(MIB, () => createHash('md5').update(body).digest());

const key = { epoch: 1, key: createSecretKey(randomBytes(32)), storeId: randomBytes(16) };
const writeId = randomBytes(16).toString('hex') as WriteId;
const lengthBytes = WINDOW_FRAGMENTS * 8192;
const extent = {
  format: 2,
  segment: 1,
  offset: 4096,
  isInline: false,
  shardNumber: 1,
  lengthBytes,
  keyEpoch: 1,
  salt: '',
} as const;
const runs = new FragmentRuns(key, { key: { writeId, index: 0 }, objectHash: randomBytes(32) }, extent);
const window = randomBytes(WINDOW_FRAGMENTS * FRAGMENT_BYTES);
const sealing = costMs(lengthBytes, () => runs.run({ kind: 'seal', nonce }, 0, WINDOW_FRAGMENTS, window));

const code = createErasureCode(2, 1);
const cells = [body.subarray(0, CELL_BYTES), body.subarray(CELL_BYTES, 2 * CELL_BYTES)];
const parity = [Buffer.alloc(CELL_BYTES)];
const erasure = costMs(2 * CELL_BYTES, () => code.encode(cells, CELL_BYTES, parity));

const folder = mkdtempSync(join(tmpdir(), 'floors-'));
const file = openSync(join(folder, 'copies'), 'w+');
const copyIn = costMs(MIB, () => writeSync(file, body, 0, MIB, 0));
const copyOut = costMs(MIB, () => readSync(file, target, 0, MIB, 0));
closeSync(file);
rmSync(folder, { recursive: true });

// A byte between nodes is encrypted and copied at one end, and copied and decrypted at the other.
const link = 2 * tls + copyIn + copyOut;
// A PUT receives the body, stores 1.5 times its size, and sends two half-size shards to other nodes.
const put = copyOut + tls + md5 + erasure + 1.5 * (sealing + copyIn) + link;
// Two shards of half the size are read, one of them at another node, and all goes out to the client.
const get = copyOut + sealing + 0.5 * link + tls + copyIn;
const parts = { tls, md5, sealing, erasure, copyIn, copyOut, put, get };
for (const [name, ms] of Object.entries(parts)) console.log(`${name}: ${ms.toFixed(2)} ms for a MiB`);
