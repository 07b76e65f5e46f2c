// The copies of KMS keys on three machines, with real files, when the metadata loses keys.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { SecretCipher } from '../../../../src/auth/secret-cipher.ts';
import { PredastoreError } from '../../../../src/base/core/errors.ts';
import { silentLogger as logger } from '../../../../src/base/platform/log.ts';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { KeyCopies } from '../../../../src/features/kms/copies/key-copies.ts';
import { tasksOf } from '../../../../src/base/platform/task.ts';
import { KeyErasure } from '../../../../src/features/kms/erasure/key-erasure.ts';
import { newKeyRecord, ObjectCipher, unlockObject } from '../../../../src/objects/customer-key.ts';
import { secretProbe } from '../../../../src/objects/maintenance/lost/missing-secrets.ts';
import {
  KeyFiles,
  keyFileOf,
  keyFilesDirectory,
  readKeyFile,
} from '../../../../src/objects/recovery/key-files.ts';
import { systemFiles } from '../../../../src/base/platform/files.ts';
import { withCopy } from '../../../../src/features/kms/copies/copy-rules.ts';
import { NodeKeyFiles } from '../../../../src/features/kms/copies/node-key-files.ts';
import { DiskCipher } from '../../../../src/storage/disks/disk-cipher.ts';
import { DiskKeyFiles } from '../../../../src/storage/disks/disk-key-files.ts';
import { kmsNodes } from '../../../support/kms-nodes.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { until } from '../../../support/until.ts';

const account = '111122223333';
const onDisks = new DiskKeyFiles(new DiskCipher(Buffer.alloc(32, 1)), systemRandom);
const diskAt = (path) => ({ id: 2, path, files: systemFiles, guard: (work) => work, store: {} });
let disks, root, metadata, nodes, servers, holders;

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
  const home = new KeyFiles(join(root, `${self}`), self, logger);
  const files = new NodeKeyFiles({
    home,
    onDisks,
    disks: () => (self === 1 ? disks : []),
    logger,
  });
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
  disks = [];
  holders = [1, 2, 3].map((id) => ({ id, host: `host-${id}` }));
  for (const { id } of holders) start(id);
});

afterEach(async () => {
  await stop(1, 2, 3);
  rmSync(root, { recursive: true });
});

/** Restarts the key service of node 1 with these ciphers. */
function restartWith(ciphers) {
  nodes[1].kms = metadata.start({ copies: nodes[1].copies, ...ciphers });
  return nodes[1].kms;
}

/** False if the node says that it needs an earlier cluster key. */
const readsOn = (node, object) =>
  unlockObject(nodes[node].kms, object, { permitKms: async () => {} }).then(
    (cipher) => cipher instanceof ObjectCipher || cipher,
    (error) => !error.message.includes('--previous-encryption-key-file') && error,
  );

test('after a change of the cluster key, a secret needs the old one only until a rotation with both', async () => {
  const first = await encrypt();
  const cipher = new SecretCipher(systemRandom.bytes(32));
  await expect(restartWith({ cipher }).secretOf(first.kms)).rejects.toThrow('--previous-encryption-key-file');
  expect(nodes[1].kms.lacksSecretOf(first, [])).toBe(false);
  await expect(rotate(first.id)).rejects.toThrow('cannot decrypt 1 of its earlier ones');
  const second = await encrypt();

  expect(restartWith({ cipher, previousCipher: metadata.cipher }).secretOf(first.kms)).toEqual(first.secret);
  await rotate(first.id);
  const third = await encrypt();
  metadata.rows.clear();
  restartWith({ cipher });
  for (const { kms, customerKey, secret } of [first, second, third]) {
    expect(await nodes[1].kms.secretOf(kms)).toEqual(secret);
    expect(await readsOn(2, { kms, customerKey })).toBe(secret === first.secret);
  }
  expect(await nodes[1].copies.erase(markDeleted(third))).toEqual([]);
  expect(await secretsOn(1, first.id)).toEqual([]);
});

test.each([0, 1, 2])(
  'after two changes of the cluster key, a backup from before %i reads everything',
  async (back) => {
    const objects = [await encrypt()];
    let { cipher } = metadata;
    for (let change = 0; change < 2; change += 1) {
      const previousCipher = cipher;
      cipher = new SecretCipher(systemRandom.bytes(32));
      restartWith({ cipher, previousCipher });
      await rotate(objects[0].id);
      objects.push(await encrypt());
    }
    const { id, record } = objects[2 - back];
    metadata.rows.set(id, record);
    restartWith({ cipher });
    for (const object of objects) expect(await readsOn(1, object)).toBe(true);
    // The new secret takes the number of one that only the copies have.
    await rotate(id).catch(({ message }) => expect(message).toContain('cannot decrypt'));
    for (const object of [...objects, await encrypt()]) expect(await readsOn(1, object)).toBe(true);
  },
);

test('a previous key that is still the cluster key changes no wrapping', async () => {
  const { id, record } = await encrypt();
  restartWith({ previousCipher: metadata.cipher });
  await rotate(id);
  expect(metadata.rows.get(id).secrets).toEqual([...record.secrets, expect.any(String)]);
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

test('an erased key does not return from a node that was down, or from an old backup', async () => {
  const object = await encrypt();
  const { id } = object;
  await stop(3);
  const deleted = markDeleted(object);
  for (const node of [1, 2]) expect(await nodes[node].copies.erase(deleted)).toEqual([]);
  await stop(1, 2);
  metadata.rows.clear();
  start(3);
  expect(await nodes[3].copies.restore(id)).toMatchObject({ silent: [1, 2], isPostponed: true });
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

test('an erasure that keeps failing is a failing task, also while it waits for its next attempt', async () => {
  const [record] = markDeleted(await encrypt());
  let attempts = 0;
  const compactView = async () => {
    attempts += 1;
    throw new Error('no space');
  };
  const steps = { keys: () => [{ record, revision: 1 }], compactView };
  const clock = new TestClock();
  const parts = { steps, logger, clock, metrics: noMetrics, hasOtherNatsServers: () => false };
  const erasure = new KeyErasure({ ...metadata, ...nodes[1], ...parts });
  erasure.start();
  for (let runs = 1; runs <= 8; runs += 1) {
    await clock.advance(5_000);
    await until(() => tasksOf(clock)[0].runs === runs);
  }
  expect(attempts).toBeLessThan(8);
  expect(tasksOf(clock)[0].failingMs).toBe(35_000);
  await erasure.stop();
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
  expect(JSON.parse(await onDisks.read(diskAt('test/golden/upgrade'), '00.copy'))).toEqual(keys[0]);
});

test('a disk restores a key without any data directory, and is erased once it works', async () => {
  disks = [diskAt(join(root, 'disk'))];
  const object = await encrypt();
  metadata.rows.clear();
  for (const { id } of holders) rmSync(join(root, `${id}`), { recursive: true });
  expect(await nodes[2].kms.secretOf(object.kms)).toEqual(object.secret);
  const deleted = markDeleted(object);
  disks[0].isStalled = true;
  expect(await nodes[1].copies.erase(deleted)).toMatchObject([{ text: expect.stringMatching(/^Disk 2/) }]);
  disks[0].isStalled = false;
  expect(await nodes[1].copies.erase(deleted)).toEqual([]);
  expect([JSON.parse(await onDisks.read(disks[0], keyFileOf(object.id)))]).toEqual(deleted);
});

test('a secret whose number was taken while its only holder was down still decrypts', async () => {
  const first = await encrypt();
  await stop(3);
  metadata.rows.clear();
  for (const id of [1, 2]) rmSync(join(root, `${id}`), { recursive: true });
  const second = await encrypt();
  start(3);
  for (const object of [first, second]) {
    expect(await unlockObject(nodes[2].kms, object, { permitKms: async () => {} })).toBeInstanceOf(
      ObjectCipher,
    );
    expect(await secretProbe(nodes[2].kms)(object)).toBeUndefined();
  }
});

test('a deletion that was cancelled is not pending again after a recovery', async () => {
  const { id } = await encrypt();
  await nodes[1].kms.answer({ action: 'delete', key: id });
  const pending = metadata.rows.get(id);
  await nodes[1].kms.answer({ action: 'restore', key: id });
  await nodes[1].copies.restore(id);
  metadata.rows.set(id, pending);
  await nodes[1].copies.restore(id);
  expect(metadata.rows.get(id)).toMatchObject({ state: 'disabled', cancellations: 1 });
});

test('a rotation of a Vault key does not replace the copy of another history', () => {
  const keys = ['a', 'bc', 'de', 'fgh'].map((text) => ({ id: 'k', guard: 'vault', secrets: text.split('') }));
  expect(keys.reduce(withCopy, [])).toEqual(keys.slice(1));
});
