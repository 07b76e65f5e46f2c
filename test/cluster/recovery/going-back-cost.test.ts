// An operator goes back to a backup, reads what acceptance will cost, and gets the originals back afterwards.

import { cp } from 'node:fs/promises';
import { join } from 'node:path';
import * as sdk from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { Machines } from '../../support/machines.ts';
import { until } from '../../support/until.ts';

const WAIT_MS = 120_000;
jest.setTimeout(3 * WAIT_MS);

const STAGED = Array.from({ length: 25 }, (_, at) => `tmp/${at + 10}`);
let machines, machine;

const send = (name, input) => machine.s3(10).send(new sdk[`${name}Command`]({ Bucket: 'app', ...input }));
const read = async (input) => (await send('GetObject', input)).Body.transformToString();

/** Runs a command as the report quotes it, with values for its placeholders. */
async function runQuoted(report, start, values = {}) {
  const [, command] = new RegExp(`"predastore (${start}[^"]*)"`).exec(report);
  const words = command.split(' ').map((word) => values[word] ?? word);
  const outcome = await machine.predastore(...words, ...(values.flags ?? []));
  expect(outcome).toMatchObject({ code: 0 });
  return outcome.stdout;
}

beforeAll(async () => {
  machines = await Machines.create();
  machine = machines.add();
  await machine.init();
  await send('CreateBucket', {});
  const Rules = [
    { ID: 'staging', Status: 'Enabled', Filter: { Prefix: 'tmp/' }, Expiration: { Days: 400 } },
    { ID: 'new', Status: 'Enabled', Filter: { Tag: { Key: 'is', Value: 'new' } }, Expiration: { Days: 500 } },
  ];
  await send('PutBucketLifecycleConfiguration', { LifecycleConfiguration: { Rules } });
  await send('PutObject', { Key: 'docs/plan', Body: 'original' });
  await send('PutObject', { Key: 'contract', Body: 'signed', Tagging: 'is=new' });
  await machine.json('tasks', 'start', 'backups');
  await until(async () => (await machine.log()).includes('metadata backup finished'), WAIT_MS);
  const backups = join(machine.directory, 'backups');
  await cp(join(machine.nodeDir, 'metadata-copies'), backups, { recursive: true });
  await send('DeleteObjectTagging', { Key: 'contract' });
  await send('PutObject', { Key: 'docs/plan', Body: 'mistake' });
  for (const Key of STAGED) await send('PutObject', { Key, Body: Key });
  await machine.stop();
  await machine.json('recover', '--rebuild', '--backup', backups, '--apply');
  await machine.start();
});
afterAll(() => machines.close());

test('the report names what the rules will delete, and the list shrinks as the operator repeats changes', async () => {
  await send('PutObject', { Key: 'tmp/after the recovery', Body: 'later' });
  const { stdout: report } = await machine.predastore('recovery', 'status');
  expect(report).toMatch(/will delete or hide \(26\):\n[^]*Z {2}delete {2}app "contract" {2}by rule "new"\n/);
  expect(report).toMatch(/may be lost:\n[^]* tags, /);
  expect((await runQuoted(report, 'recovery expiring')).trim().split('\n')).toHaveLength(26);
  await send('DeleteObjectTagging', { Key: 'contract' });
  const lines = (await runQuoted(report, 'recovery expiring', { flags: ['--json'] })).trim().split('\n');
  expect(lines.map((line) => JSON.parse(line).key)).toEqual(STAGED);
});

test('the originals outlast the acceptance, and the commands of the report bring them back', async () => {
  const { stdout: report } = await machine.predastore('recovery', 'status');
  const [Bucket, NUMBER] = /app-snap-(\d+)-s3alias/.exec(report);
  await runQuoted(report, 'recovery accept', { flags: ['--yes'] });
  expect([await read({ Key: 'docs/plan' }), await read({ Bucket, Key: 'docs/plan' })]).toEqual([
    'mistake',
    'original',
  ]);
  expect(await runQuoted(report, 'snapshot diff', { NUMBER, BUCKET: 'app' })).toMatch(/M.*docs\/plan/);
  await runQuoted(report, 'snapshot restore', { NUMBER, 'BUCKET/PREFIX': 'app', flags: ['--yes'] });
  await runQuoted(report, 'snapshot remove', { NUMBER });
  const { Contents } = await send('ListObjectsV2', {});
  const contents = await Promise.all(Contents.map(async ({ Key }) => [Key, await read({ Key })]));
  const later = STAGED.map((key) => [key, key]);
  expect(contents).toEqual([['contract', 'signed'], ['docs/plan', 'original'], ...later]);
  expect(await machine.predastore('recovery', 'expiring')).toMatchObject({ code: 1, stdout: '' });
});
