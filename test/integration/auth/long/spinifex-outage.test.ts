// Who is served while Spinifex's NATS server is down, and after it has returned.

import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { GetObjectCommand, ListBucketsCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { Kvm } from '@nats-io/kv';
import { connect } from '@nats-io/transport-node';
import { AccessBench, outcomeOf } from '../../../support/access-bench.ts';
import { startNats } from '../../../support/nats-server.ts';
import { ACCOUNT } from '../../../support/service-bench.ts';
import { SpinifexIam, statement } from '../../../support/spinifex-iam.ts';
import { untilValue } from '../../../support/until.ts';

const LIMIT_MS = 60_000;
const UNAVAILABLE = '503 ServiceUnavailable';
const CAT = { Bucket: 'photos', Key: 'cat' };
const keyOf = (accessKeyId) => ({ accessKeyId, secretAccessKey: 'secret' });
const EVE = keyOf('AKIAEVE000000000');
/** Keys of this store: in an account of Spinifex's, in its system account, and in one that it never had. */
const [TENANT, SYSTEM, OTHER] = ['AKIATENANT000000', 'AKIASYSTEM000000', 'AKIAOTHER0000000'].map(keyOf);
let bus, spinifex, directory, bench;

beforeAll(async () => {
  [bus, spinifex] = [await startNats(), await startNats()];
  const connection = await connect({ servers: spinifex.urls });
  const iam = await SpinifexIam.create(connection);
  await iam.user(ACCOUNT, 'eve', { inline: { all: statement('Allow', '*') } });
  await iam.accessKey(ACCOUNT, 'eve', EVE);
  await connection.close();
  directory = await mkdtemp(join(tmpdir(), 'spinifex-outage-'));
  const masterKeyFile = join(directory, 'master.key');
  await writeFile(masterKeyFile, iam.masterKey, { mode: 0o600 });
  bench = await AccessBench.start({
    urls: bus.urls,
    credentials: [
      { ...TENANT, accountId: ACCOUNT },
      { ...SYSTEM, accountId: '000000000000' },
      { ...OTHER, accountId: '999999999999' },
    ],
    iam: { masterKeyFile, nats: { url: spinifex.server.url, login: { kind: 'none' } } },
  });
  await bench.bench.ask('PutObject', CAT, { body: 'meow' });
  const Statement = { Effect: 'Allow', Principal: '*', Action: 's3:*', Resource: 'arn:aws:s3:::photos/*' };
  await bench.bench.ask('PutBucketPolicy', { Bucket: 'photos', Policy: JSON.stringify({ Statement }) });
}, LIMIT_MS);

afterAll(async () => {
  await bench.close();
  await Promise.all([bus.stop(), spinifex.stop(), rm(directory, { recursive: true })]);
});

const list = (key) => outcomeOf(bench.s3(key).send(new ListBucketsCommand({})));
const untilListing = (key, wanted) =>
  untilValue(
    () => list(key),
    (outcome) => outcome === wanted,
    20_000,
  );

/** The callers that need no identity of Spinifex's, but whose account it could have closed. */
const ownCallers = () =>
  Promise.all([
    list(TENANT),
    list(OTHER),
    outcomeOf(bench.anonymous().send(new GetObjectCommand(CAT))),
    bench.nats('GetObject', CAT, { accountId: ACCOUNT }),
  ]);

test(
  'an outage causes 503 for all but the system account, and only while it lasts',
  async () => {
    expect([await list(EVE), ...(await ownCallers())]).toEqual(Array(5).fill('ok'));

    await spinifex.server.kill();
    expect(await list(keyOf('AKIANEW000000000'))).toBe(UNAVAILABLE);
    await untilListing(EVE, UNAVAILABLE);
    await untilListing(TENANT, UNAVAILABLE);
    expect(await ownCallers()).toEqual([UNAVAILABLE, UNAVAILABLE, UNAVAILABLE, 'ServiceUnavailable']);
    expect(await list(SYSTEM)).toBe('ok');

    await spinifex.server.restart();
    await untilListing(EVE, 'ok');
    expect(await ownCallers()).toEqual(Array(4).fill('ok'));
    const connection = await connect({ servers: spinifex.urls });
    await (await new Kvm(connection).open('spinifex-iam-access-keys')).delete(EVE.accessKeyId);
    await connection.close();
    await untilListing(EVE, '403 InvalidAccessKeyId');
  },
  LIMIT_MS,
);
