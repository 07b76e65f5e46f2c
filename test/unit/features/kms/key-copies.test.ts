// The copies of KMS keys on three machines, with real files, when the metadata loses keys.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { PredastoreError } from '../../../../src/base/core/errors.ts';
import { silentLogger as logger } from '../../../../src/base/platform/log.ts';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { KeyCopies } from '../../../../src/features/kms/copies/key-copies.ts';
import { KeyErasure } from '../../../../src/features/kms/erasure/key-erasure.ts';
import { newKeyRecord } from '../../../../src/objects/customer-key.ts';
import { secretProbe } from '../../../../src/objects/maintenance/lost/missing-secrets.ts';
import {
  KeyFiles,
  keyFileOf,
  keyFilesDirectory,
  readKeyFile,
} from '../../../../src/objects/recovery/key-files.ts';
import { kmsNodes } from '../../../support/kms-nodes.ts';
import { until } from '../../../support/until.ts';

const account = '111122223333';
let root, metadata, nodes, servers, holders;

const connection = {
  subscribe: (subject, { onMessage }) => {
    servers.set(subject, onMessage);
    return { unsubscribe: () => servers.delete(subject) };
  },
  ask: (subject, data) =>
    new Promise((resolve, reject) => {
      const silence = () => reject(new PredastoreError('peer-unreachable', 'no answer'));
      if (!servers.has(subject)) return silence();
      const respond = (reply) => resolve(Buffer.from(reply));
      servers
        .get(subject)({ data: Buffer.from(data), respond })
        .catch(silence);
    }),
};

function start(self) {
  const files = new KeyFiles(join(root, `${self}`), self, logger);
  const cluster = { nodes: () => holders, parity: () => 2, untilMirrored: async () => {} };
  const copies = new KeyCopies({ ...metadata, ...cluster, self, connection, files, logger });
  copies.start();
  nodes[self] = { copies, kms: metadata.start({ copies }) };
}

const stop = (...ids) => Promise.all(ids.map((id) => nodes[id].copies.stop()));
const pathOf = (node, id) => join(keyFilesDirectory(join(root, `${node}`)), keyFileOf(id));
const secretsOn = async (node, id) =>
  (await readKeyFile(pathOf(node, id))).keys.flatMap((key) => key.secrets);
const rotate = (key) => nodes[1].kms.answer({ action: 'rotate', key });

/** An object under the default key. */
async function encrypt() {
  const { arn, generation, secret } = await nodes[1].kms.choose(account, undefined);
  const id = arn.split('/')[1];
  const customerKey = newKeyRecord(systemRandom, secret);
  return { id, secret, customerKey, kms: { key: arn, generation }, record: metadata.rows.get(id) };
}

function markDeleted({ id, record }) {
  metadata.rows.set(id, { ...record, state: 'deleted', deletes: record.created, secrets: [] });
  return [metadata.rows.get(id)];
}

beforeEach(() => {
  [root, metadata, nodes, servers] = [mkdtempSync(join(tmpdir(), 'key-copies-')), kmsNodes(), {}, new Map()];
  holders = [1, 2, 3].map((id) => ({ id, host: `host-${id}`, keepsCopies: true }));
  for (const { id } of holders) start(id);
});

afterEach(async () => {
  await stop(1, 2, 3);
  rmSync(root, { recursive: true });
});

test('the copies of other machines replace lost secrets, and no new secret takes their numbers', async () => {
  const first = await encrypt();
  await rotate(first.id);
  const second = await encrypt();
  rmSync(join(root, '1'), { recursive: true });
  metadata.rows.clear();
  expect((await encrypt()).secret).toEqual(second.secret);
  metadata.rows.set(first.id, first.record);
  await rotate(first.id);
  expect((await encrypt()).kms.generation).toBe(3);
  metadata.rows.clear();
  for (const { kms, secret } of [first, second]) expect(await nodes[3].kms.secretOf(kms)).toEqual(secret);
});

test('a node that starts restores a key without a request, and replaces a damaged file', async () => {
  const { id, record } = await encrypt();
  await stop(1, 2);
  metadata.rows.clear();
  writeFileSync(pathOf(1, id), 'damaged');
  start(2);
  await until(async () => metadata.rows.has(id));
  start(1);
  await until(async () => (await secretsOn(1, id)).length === 1);
  expect(metadata.rows.get(id)).toEqual(record);
});

test('nothing is encrypted while most machines cannot store the secret', async () => {
  await stop(2);
  mkdirSync(join(root, '3'));
  writeFileSync(join(root, '3', 'rebuild'), 'not a directory');
  await expect(encrypt()).rejects.toMatchObject({ code: 'ServiceUnavailable' });
  start(2);
  expect(await secretsOn(2, (await encrypt()).id)).toHaveLength(1);
});

test('the first upgraded node encrypts', async () => {
  await stop(2, 3);
  for (const holder of holders.slice(1)) holder.keepsCopies = false;
  expect(await secretsOn(1, (await encrypt()).id)).toHaveLength(1);
});

test('an erased key does not return from a node that was down, or from an old backup', async () => {
  const object = await encrypt();
  const { id } = object;
  await stop(3);
  const deleted = markDeleted(object);
  for (const node of [1, 2]) expect(await nodes[node].copies.erase(deleted)).toEqual([]);
  await stop(1, 2);
  metadata.rows.clear();
  start(3);
  expect(await nodes[3].copies.restore(id)).toEqual({ silent: [1, 2], isPostponed: true });
  start(1);
  await until(async () => metadata.rows.has(id));
  expect([metadata.rows.get(id)]).toEqual(deleted);
  await nodes[3].copies.erase(deleted);
  expect(await secretProbe(nodes[1].kms)(object)).toBeUndefined();
  metadata.rows.set(id, object.record);
  await nodes[1].copies.restore(id);
  await expect(encrypt()).rejects.toMatchObject({ code: 'KMS.KMSInvalidStateException' });
  for (const node of [1, 2, 3]) expect(await secretsOn(node, id)).toEqual([]);
});

test('the erasure waits for the deletion gate, and says so', async () => {
  const object = await encrypt();
  const [record] = markDeleted(object);
  let hold = { cause: 'test', reason: 'It is held.', remedy: 'Release it.' };
  metadata.gate.holdWhile(() => hold);
  const steps = { keys: () => [{ record, revision: 1 }], compactView: async () => {} };
  const parts = { steps, logger, metrics: noMetrics, hasOtherNatsServers: () => false };
  const erasure = new KeyErasure({ ...metadata, ...nodes[1], ...parts });
  await erasure.refresh();
  expect(erasure.reportOn(object.id).pending).toContain('It is held. Release it.');
  expect(await secretsOn(1, object.id)).toHaveLength(1);
  hold = undefined;
  await erasure.refresh();
  expect(await secretsOn(1, object.id)).toEqual([]);
});

test('an object without its secret is lost once every node has answered', async () => {
  const object = await encrypt();
  const fault = () => secretProbe(nodes[1].kms)(object);
  await nodes[1].kms.answer({ action: 'disable', key: object.id });
  expect(await fault()).toBeUndefined();
  await stop(3);
  metadata.rows.clear();
  for (const { id } of holders) rmSync(join(root, `${id}`), { recursive: true });
  expect(await fault()).toEqual({ kind: 'unavailable', waitingFor: [3] });
  start(3);
  await expect(nodes[1].kms.secretOf(object.kms)).rejects.toMatchObject({ code: 'KMS.NotFoundException' });
  expect((await encrypt()).kms).toEqual(object.kms);
  expect(await fault()).toEqual({ kind: 'lost', waitingFor: [] });
});

test('the sample of a key file is readable', async () => {
  const { keys } = await readKeyFile('test/golden/upgrade/kms-keys-v1.copy');
  expect(keys).toMatchObject([{ account, alias: 'sample', secrets: ['c2FtcGxl'] }]);
});
