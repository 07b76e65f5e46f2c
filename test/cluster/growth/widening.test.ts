// Objects that a wider code would protect less keep their code until the operator accepts that.

import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { afterAll, expect, test } from '@jest/globals';
import { TestCluster } from '../../support/cluster.ts';
import { followRemedy, terminalOf } from '../../support/remedies.ts';
import { verifiableBytes } from '../../support/verifiable-bytes.ts';

const NODES = [1, 2, 3];
const OBJECT = { Bucket: 'racks', Key: 'mirrored' };
let cluster;

afterAll(() => cluster?.close());

test('in two racks, objects with 1+1 get the 2+1 of an edited file only after rs set', async () => {
  cluster = await TestCluster.start({ nodes: 3, dataShards: 1, parityShards: 1, domains: ['a', 'a', 'b'] });
  const Body = verifiableBytes(300_000);
  await cluster.s3(1).send(new CreateBucketCommand({ Bucket: OBJECT.Bucket }));
  await cluster.s3(1).send(new PutObjectCommand({ ...OBJECT, Body }));
  await Promise.all(NODES.map((node) => cluster.stop(node)));
  const file = join(cluster.directory, 'cluster.toml');
  await writeFile(file, (await readFile(file, 'utf8')).replace('data = 1', 'data = 2'));
  await Promise.all(NODES.map((node) => cluster.restart(node)));

  await followRemedy(terminalOf(cluster), 'status', 'would survive fewer failures of machines', ({ run }) =>
    run('predastore rs set'),
  );

  const stored = await cluster.s3(2).send(new GetObjectCommand(OBJECT));
  expect(Body.equals(await stored.Body.transformToByteArray())).toBe(true);
}, 240_000);
