// A short read answers exactly as the streaming path does, whatever the request and the state of the shards.
//
// Three gateways share one service. Only calls with an admission take the short path, so the first gateway
// passes none.

import { createHash, randomBytes } from 'node:crypto';
import { connect } from 'node:net';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { bodyOf, BufferBody } from '../../../../src/base/core/body.ts';
import { bodyBuffers } from '../../../../src/base/core/buffer-pool.ts';
import { shardKeyText } from '../../../../src/base/core/shard-key.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import { CachedReads } from '../../../../src/objects/read/cache/cached-reads.ts';
import { FragmentCache } from '../../../../src/objects/read/cache/fragment-cache.ts';
import { testAdmission } from '../../../support/admission.ts';
import { ObjectBench } from '../../../support/object-bench.ts';
import { SeededChance } from '../../../support/seeded-chance.ts';
import { benchOn } from '../../../support/service-bench.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { startGateway } from '../../../support/test-gateway.ts';
import { REGION, signedHead } from '../../../support/test-signer.ts';
import { rulesWith } from '../../../support/placement.ts';

const KIB = 1024;
const SIZES = [0, 1, 4 * KIB, 8 * KIB + 1, 40_000, 64 * KIB, 128 * KIB + 5, 300_000];
const CODINGS = [
  { k: 2, m: 1, floor: 2 },
  { k: 1, m: 2, floor: 2 },
];
const SECRET = Buffer.alloc(32, 7);
const SECRET_MD5 = createHash('md5').update(SECRET).digest('base64');
const KEY_FIELDS = {
  SSECustomerAlgorithm: 'AES256',
  SSECustomerKey: SECRET.toString('base64'),
  SSECustomerKeyMD5: SECRET_MD5,
};
const KEY_HEADERS = {
  'x-amz-server-side-encryption-customer-algorithm': 'AES256',
  'x-amz-server-side-encryption-customer-key': SECRET.toString('base64'),
  'x-amz-server-side-encryption-customer-key-md5': SECRET_MD5,
};

const chance = new SeededChance('short reads');
// With real time, a read could avoid a node that has seemed slow, and not notice that its shard is missing.
const stores = new ObjectBench(new TestClock({ startMs: Date.now() }));
const objects = [];
const buffered = { streamed: 0, short: 0, cached: 0 };
let gateways;

beforeAll(async () => {
  const bench = await benchOn(stores, { region: REGION });
  for (const coding of CODINGS) {
    stores.context.rules = rulesWith(coding);
    for (const size of SIZES) for (const isSecret of [false, true]) await store(bench, size, isSecret);
  }
  stores.context.rules = rulesWith(CODINGS[0]);
  await storeInParts(bench);
  answerLocalReadsAtOnce();
  const cache = new FragmentCache({ capacityBytes: 1024 * KIB, metrics: noMetrics, logger: silentLogger });
  const cachedReads = new CachedReads(stores.context, { cache, metrics: noMetrics, isCongested: () => true });
  const admission = testAdmission();
  const clientOf = (path) => ({
    call: async (operation, parameters, { context, signal }) => {
      stores.context.cachedReads = path === 'cached' ? cachedReads : undefined;
      const permit = path === 'streamed' ? undefined : await admission.admit(context.accountId);
      const { principalArn: _, ...ofAccount } = context;
      const call = { operation, parameters, context: ofAccount, signal, admission: permit };
      const reply = await bench.table[operation](call).finally(() => permit?.end());
      if (reply.body instanceof BufferBody) buffered[path] += 1;
      return { headers: {}, ...reply };
    },
  });
  const start = (path) => startGateway({ client: clientOf(path), plainCustomerKeys: true });
  gateways = await Promise.all(Object.keys(buffered).map(start));
});
afterAll(() => Promise.all(gateways.map((gateway) => gateway.close())));

async function store(bench, size, isSecret) {
  const key = `object-${objects.length}`;
  const fields = { ContentType: 'text/é', Metadata: { a: key }, ...(isSecret && KEY_FIELDS) };
  const body = bodyOf(randomBytes(size));
  const asked = { body, origin: { secure: true } };
  const { result } = await bench.ask('PutObject', { Bucket: 'photos', Key: key, ...fields }, asked);
  objects.push({ key, size, isSecret, etag: result.ETag });
}

/** Its second part begins inside the ranges that the test asks for. */
async function storeInParts(bench) {
  const at = { Bucket: 'photos', Key: 'parts' };
  const { UploadId } = (await bench.ask('CreateMultipartUpload', at)).result;
  const sizes = [5 * KIB * KIB + 3, 30_000];
  const Parts = [];
  for (const [index, size] of sizes.entries()) {
    const part = { ...at, UploadId, PartNumber: index + 1 };
    const { result } = await bench.ask('UploadPart', part, { body: bodyOf(randomBytes(size)) });
    Parts.push({ PartNumber: index + 1, ETag: result.ETag });
  }
  const { result } = await bench.ask('CompleteMultipartUpload', {
    ...at,
    UploadId,
    MultipartUpload: { Parts },
  });
  objects.push({ key: 'parts', size: sizes[0] + sizes[1], from: sizes[0] - 40_000, etag: result.ETag });
}

/** As the real client does, in pooled buffers, so that one that is returned twice or too early shows. */
function answerLocalReadsAtOnce() {
  const { shards } = stores;
  const read = shards.read.bind(shards);
  const pooled = (bytes) => bytes && bodyBuffers.take(bytes.length).fill(bytes);
  shards.read = (node, key, range, onLate) => {
    const shard = shards.stored.get(node).get(shardKeyText(key));
    if (shards.isLocal(node) && !shards.faults.has(node))
      return pooled(shard?.subarray(range.start, range.end));
    return read(node, key, range, onLate).then(pooled);
  };
}

function randomRequest() {
  const { key, size, from = 0, isSecret, etag } = chance.pick(objects);
  const start = chance.chance(0.3)
    ? from + 4 * KIB * chance.integer(0, (size - from) >> 12)
    : chance.integer(from, size);
  const length = chance.pick([1, 4 * KIB, 64 * KIB, 64 * KIB + 1, chance.integer(1, 64 * KIB)]);
  const range = `bytes=${start}-${start + length - 1}`;
  const ranges = [range, range, range, range, `bytes=-${length}`, `bytes=${start}-`];
  const headers = {
    connection: 'close',
    'accept-encoding': 'identity',
    ...((from > 0 || chance.chance(0.85)) && { range: chance.pick(ranges) }),
    ...(chance.chance(isSecret ? 0.95 : 0.02) && KEY_HEADERS),
    ...(chance.chance(0.3) && { 'x-amz-checksum-mode': 'ENABLED' }),
    ...(chance.chance(0.2) && {
      [chance.pick(['if-match', 'if-none-match', ...(from > 0 ? [] : ['if-range'])])]: chance.pick([
        etag,
        '"other"',
      ]),
    }),
  };
  const query = chance.pick([
    '',
    'x-id=GetObject',
    'x-id=GetObject',
    'response-content-type=a',
    'versionId=null',
  ]);
  return signedHead({
    method: 'GET',
    path: `/photos/${chance.chance(0.02) ? 'absent' : key}`,
    query,
    headers,
  }).head;
}

/** Everything that the gateway sends, without the values that differ between any two replies. */
async function replyOf({ port }, head) {
  const socket = connect(port, '127.0.0.1');
  socket.write(`${head}\r\n`, 'latin1');
  return Buffer.concat(await socket.toArray())
    .toString('latin1')
    .replace(/^(Date|x-amz-request-id|x-amz-id-2): .*/gm, '$1')
    .replace(/<RequestId>.*<\/HostId>/, '');
}

const withoutDegraded = (reply) => reply.replace(/^x-spx-degraded: \d\r\n/m, '');

test.each([
  ['all nodes answer', () => undefined],
  ['a node is down', () => stores.shards.fault(chance.integer(1, 3), { down: true })],
  ['a node fails unexpectedly', () => stores.shards.fault(chance.integer(1, 3), { refuses: true })],
  ['a node has lost its shards', () => stores.shards.stored.get(2).clear()],
])('random requests get the same bytes on every path while %s', async (_, breakSomething) => {
  const before = { ...buffered };
  for (let round = 0; round < 80; round += 1) {
    stores.shards.faults.clear();
    breakSomething();
    const head = randomRequest();
    const streamed = await replyOf(gateways[0], head);
    const short = await replyOf(gateways[1], head);
    const cached = await replyOf(gateways[2], head);
    const [status] = streamed.split('\r\n', 1);
    expect(status).toMatch(/^HTTP\/1.1 [234]/);
    // A cache hit meets no shard, and a miss reads whole fragments.
    const isSame = {
      short: short === streamed,
      cached: withoutDegraded(cached) === withoutDegraded(streamed),
    };
    expect({ head, ...isSame }).toEqual({ head, short: true, cached: true });
  }
  expect(buffered.streamed).toBe(0);
  expect(Math.min(buffered.short - before.short, buffered.cached - before.cached)).toBeGreaterThan(25);
});
