// A join leaves the serving nodes alone if a nats-server refuses the configuration for three members.

import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { CreateBucketCommand, GetObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { expect, jest, test } from '@jest/globals';
import { natsServerPath } from '../../support/cluster.ts';
import { Machines } from '../../support/machines.ts';
import { until } from '../../support/until.ts';

jest.setTimeout(400_000);

const OBJECT = { Bucket: 'photos', Key: 'first' };

/** While the file `refuse` exists, the real server reads routes with the quotes in the wrong place. */
async function serverThatRefusesRoutes(directory: string) {
  const program = join(directory, 'nats-server');
  const script = `#!/bin/sh
    for file; do :; done
    if [ -e ${directory}/refuse ] && [ -f "$file" ]; then sed -i '/nats-route/s/@/@"[/' "$file"; fi
    exec ${await natsServerPath()} "$@"`;
  await writeFile(program, script, { mode: 0o700 });
  await writeFile(join(directory, 'refuse'), '');
  return program;
}

test.each([
  ['the first machine', 0],
  ['the joining machine', 2],
])('the cluster keeps serving if the server of %s refuses', async (_name, refusing) => {
  const machines = await Machines.create();
  try {
    const environment = { NATS_SERVER_BIN: await serverThatRefusesRoutes(machines.directory) };
    const [first, second, third] = [0, 1, 2].map((at) =>
      machines.add(at === refusing ? { environment } : {}),
    );
    await first.init();
    await first.s3(3).send(new CreateBucketCommand({ Bucket: OBJECT.Bucket }));
    await first.s3(3).send(new PutObjectCommand({ ...OBJECT, Body: 'kept' }));
    const confFile = join(first.nodeDir, 'nats', 'nats.conf');
    const before = { pids: await first.pids(), conf: await readFile(confFile, 'utf8') };
    await second.join(first);
    await third.join(first);

    const logs = async () => (await Promise.all(machines.all.map((machine) => machine.log()))).join('');
    await until(async () => /refuses the new configuration|nats-server exited/.test(await logs()), 120_000);
    expect({ pids: await first.pids(), conf: await readFile(confFile, 'utf8') }).toEqual(before);
    expect(await logs()).not.toMatch(/nats-server exited|predastore:[0-9a-f]{8}/);
    expect((await first.predastore('metadata', 'list')).stdout).toContain('refuses the new configuration');
    for (const machine of machines.all) {
      const { Body } = await machine.s3(3).send(new GetObjectCommand(OBJECT));
      expect(await Body!.transformToString()).toBe('kept');
    }

    await rm(join(machines.directory, 'refuse'));
    await until(async () => (await readFile(confFile, 'utf8')).includes('nats-route'), 180_000);
    expect((await first.predastore('status', '--wait', '--timeout', '3m')).code).toBe(0);
  } finally {
    await machines.close();
  }
});
