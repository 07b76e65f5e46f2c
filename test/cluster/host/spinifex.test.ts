// What the test fixtures of Viperblock and Spinifex write runs as it is: a gate, a meta node and three stores on one host, in one process.

import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtemp, readdir, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand, S3Client } from '@aws-sdk/client-s3';
import { Agent } from 'node:https';
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { nodeId } from '../../../src/base/core/ids.ts';
import { PREDASTORE, NodeProcesses } from '../../support/cluster.ts';
import { reserveNetwork } from '../../support/reservations.ts';
import { SYSTEM_KEY, fixtureFile } from '../../support/spinifex-files.ts';

const address = `${reserveNetwork()}.1`;
let cluster: NodeProcesses;
let s3: S3Client;

beforeAll(async () => {
  const directory = await mkdtemp(join(tmpdir(), 'fixture-'));
  const file = join(directory, 'predastore.toml');
  await writeFile(file, fixtureFile(address, [8443, 7660, 6660, 6661, 6662]));
  cluster = await NodeProcesses.create(file);
  await cluster.bringUp([1]);
  const ca = readFileSync(cluster.certificates.caFile);
  s3 = new S3Client({
    endpoint: cluster.endpoint(nodeId(1)),
    region: 'ap-southeast-2',
    credentials: SYSTEM_KEY,
    forcePathStyle: true,
    requestHandler: { httpsAgent: new Agent({ ca }) },
  });
}, 120_000);

afterAll(async () => {
  s3.destroy();
  await cluster.close();
}, 60_000);

test('each store keeps its shards in a directory of its own, and an import can read all of it', async () => {
  const body = randomBytes(3_000_000);
  await s3.send(new CreateBucketCommand({ Bucket: 'volumes' }));
  for (const Key of ['vol-1/chunks/0', "odd/../k ey+&<>%'é*()~"])
    await s3.send(new PutObjectCommand({ Bucket: 'volumes', Key, Body: body }));
  await s3.send(new PutObjectCommand({ Bucket: 'volumes', Key: 'empty', Body: Buffer.alloc(0) }));
  const { Body } = await s3.send(new GetObjectCommand({ Bucket: 'volumes', Key: 'vol-1/chunks/0' }));
  expect(Buffer.compare(await Body.transformToByteArray(), body)).toBe(0);
  const stores = ['node-1', 'node-10004', 'node-10005'];
  for (const name of stores)
    expect(await readdir(join(cluster.directory, name, 'segments'))).toContainEqual(
      expect.stringMatching(/seg/),
    );

  // From this store into itself: everything is read over S3, and found to be here.
  const target = await variablesOf(['client-key', join(cluster.directory, 'client.nk'), cluster.config.file]);
  const options = ['--from', cluster.endpoint(nodeId(1)), '--from-ca', cluster.certificates.caFile, '--json'];
  const environment = {
    ...target,
    PREDASTORE_ACCOUNT: '123456789012',
    AWS_ACCESS_KEY_ID: SYSTEM_KEY.accessKeyId,
    AWS_SECRET_ACCESS_KEY: SYSTEM_KEY.secretAccessKey,
    AWS_REGION: 'ap-southeast-2',
    XDG_STATE_HOME: cluster.directory,
  };
  const said = await predastore(['import', ...options], environment);
  expect(JSON.parse(said)).toMatchObject({ Copied: 0, Unchanged: 3, NotCopied: 0 });
}, 60_000);

function predastore(args: readonly string[], more: Record<string, string>): Promise<string> {
  const env = { ...process.env, PREDA_DIR: cluster.directory, ...more };
  return new Promise((resolve, reject) => {
    execFile(process.execPath, [PREDASTORE, ...args], { env }, (error, stdout, stderr) => {
      if (error === null) resolve(stdout);
      else reject(new Error(`${stderr}${stdout}`, { cause: error }));
    });
  });
}

/** What `client-key` prints for a shell. */
async function variablesOf(args: readonly string[]): Promise<Record<string, string>> {
  const lines = (await predastore(args, {})).matchAll(/^export (\w+)=(.*)$/gm);
  return Object.fromEntries([...lines].map(([, name, value]) => [name, value?.replace(/^'|'$/g, '') ?? '']));
}
