// A machine loses its stream and its view, and with them a KMS key that no metadata backup has.

import { cp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { afterAll, expect, test } from '@jest/globals';
import { keyFilesDirectory } from '../../../src/objects/recovery/key-files.ts';
import { Machines } from '../../support/machines.ts';
import { until } from '../../support/until.ts';

const Bucket = 'secrets';
let machines;

afterAll(() => machines?.close(), 60_000);

test('a recovery takes the secrets from their copies, and an object without one is lost', async () => {
  machines = await Machines.create();
  const machine = machines.add();
  await machine.init();
  const send = (command) => machine.s3(8).send(command);
  const put = (Key) =>
    send(new PutObjectCommand({ Bucket, Key, Body: Key, ServerSideEncryption: 'aws:kms' }));
  const get = async (Key) => (await send(new GetObjectCommand({ Bucket, Key }))).Body.transformToString();
  const [copies, earlier] = [keyFilesDirectory(machine.nodeDir), join(machine.directory, 'earlier')];
  await send(new CreateBucketCommand({ Bucket }));
  const { SSEKMSKeyId } = await put('kept');
  await cp(copies, earlier, { recursive: true });
  await machine.json('kms', 'rotate', SSEKMSKeyId);
  await put('keyless');
  await machine.stop();
  await cp(earlier, copies, { recursive: true });
  for (const name of ['nats', 'view', 'metadata-copies'])
    await rm(join(machine.nodeDir, name), { recursive: true, force: true });

  const { stdout } = await machine.predastore('recover', '--apply');
  expect(stdout).toMatch(/1 of these objects are lost[^]*secrets\/keyless/);
  await machine.start();
  expect(await get('kept')).toBe('kept');
  await expect(get('keyless')).rejects.toMatchObject({ name: 'KMS.NotFoundException' });
  await until(
    async () => (await machine.predastore('status')).stdout.includes('Data lost: 1 object'),
    60_000,
  );
  expect((await machine.predastore('lost', 'list')).stdout).toMatch(/^lost +secrets "keyless"/);
  expect((await machine.predastore('recovery', 'status')).stdout).toContain('keyless');
  await machine.json('lost', 'discard', '--all', '--yes');
  await machine.json('status', '--wait');
  expect(await get('kept')).toBe('kept');
}, 240_000);
