// Viperblock's map-head lookup gives the greatest current head of a volume, or is refused.

import { ListObjectsCommand, ListObjectsV2Command, S3Client } from '@aws-sdk/client-s3';
import { afterEach, expect, test } from '@jest/globals';
import { headKeyOf } from '../../../support/faults/map-head-workload.ts';
import { ObjectBench } from '../../../support/object-bench.ts';
import { ACCOUNT, benchOn } from '../../../support/service-bench.ts';
import { startGateway } from '../../../support/test-gateway.ts';
import { ACCESS_KEY, REGION, SECRET_KEY } from '../../../support/test-signer.ts';

const Bucket = 'photos';
const HEADER = 'x-predastore-read-mode';
const MODE = 'latest-map-head';
const LOOKUP = { Bucket, Prefix: 'vol-a/map/head.', MaxKeys: 1 };
let close;

afterEach(() => close());

/** The store's pages have two keys, and `afterPage` runs after each. */
async function start(afterPage = () => Promise.resolve()) {
  const bench = await benchOn(new ObjectBench(), {});
  const ask = (operation, parameters, body?) => bench.ask(operation, parameters, { account: ACCOUNT, body });
  const call = async (operation, parameters) => {
    const reply = await ask(operation, { ...parameters, MaxKeys: Math.min(2, parameters.MaxKeys) });
    await afterPage();
    return reply;
  };
  const gateway = await startGateway({ client: { call } });
  const credentials = { accessKeyId: ACCESS_KEY, secretAccessKey: SECRET_KEY };
  const options = { region: REGION, credentials, forcePathStyle: true, maxAttempts: 1 };
  const s3 = new S3Client({ endpoint: gateway.endpoint, ...options });
  close = () => (s3.destroy(), gateway.close());
  const send = async (command, mode = MODE) => {
    let confirmation;
    const exchange = (next) => async (args) => {
      args.request.headers[HEADER] = mode;
      const result = await next(args);
      confirmation = result.response.headers[HEADER];
      return result;
    };
    command.middlewareStack.add(exchange, { step: 'build' });
    const { Contents = [], IsTruncated, NextContinuationToken } = await s3.send(command);
    return { keys: Contents.map(({ Key }) => Key), IsTruncated, NextContinuationToken, confirmation };
  };
  const each = (operation, body?) => async (volume, numbers) => {
    for (const number of numbers) await ask(operation, { Bucket, Key: headKeyOf(volume, number) }, body);
  };
  const lookUp = (changes = {}, mode = MODE) =>
    send(new ListObjectsV2Command({ ...LOOKUP, ...changes }), mode);
  return { gateway, send, lookUp, put: each('PutObject', 'head'), remove: each('DeleteObject') };
}

const answer = (...numbers) => ({
  keys: numbers.map((number) => headKeyOf('vol-a', number)),
  IsTruncated: false,
  confirmation: MODE,
});

test('the answer is the greatest head of the volume, on whichever page it is', async () => {
  const { lookUp, put, remove } = await start();
  await put('vol-a-efi', [9]);
  expect(await lookUp()).toEqual(answer());
  await put('vol-a', [5, 1, 2, 3, 4]);
  expect(await lookUp()).toEqual(answer(5));
  await remove('vol-a', [5]);
  expect(await lookUp()).toEqual(answer(4));
});

test('heads that are deleted between two pages are not the answer', async () => {
  const deletions = [[2, 3]];
  const bench = await start(() => bench.remove('vol-a', deletions.shift() ?? []));
  await bench.put('vol-a', [1, 2, 3]);
  expect(await bench.lookUp()).toEqual(answer(1));
});

test('a listing with an empty read mode is an ordinary one, and is not confirmed', async () => {
  const { lookUp, put } = await start();
  await put('vol-a', [1, 2]);
  expect(await lookUp({}, '')).toMatchObject({ ...answer(1), IsTruncated: true, confirmation: undefined });
});

test('a request of another form is refused, and so is one without a signature', async () => {
  const { gateway, lookUp, send } = await start();
  const changes = [
    ...[{ MaxKeys: 2 }, { MaxKeys: undefined }, { Prefix: 'vol-a/map/' }, { Prefix: '/map/head.' }],
    ...[{ Delimiter: '/' }, { StartAfter: 'a' }, { ContinuationToken: 'AWE' }],
  ];
  for (const change of changes)
    await expect(lookUp(change)).rejects.toMatchObject({ name: 'InvalidArgument' });
  await expect(lookUp({}, 'oldest')).rejects.toMatchObject({ name: 'InvalidArgument' });
  await expect(send(new ListObjectsCommand(LOOKUP))).rejects.toMatchObject({ name: 'InvalidArgument' });
  const url = `${gateway.endpoint}/${Bucket}?list-type=2&max-keys=1&prefix=${LOOKUP.Prefix}`;
  expect((await fetch(url, { headers: { [HEADER]: MODE } })).status).toBe(403);
});
