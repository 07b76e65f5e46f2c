import { expect, jest, test } from '@jest/globals';
import { SecretCipher } from '../../../../src/auth/secret-cipher.ts';
import { Timeline } from '../../../../src/cluster/time/timeline.ts';
import { DeletionGate } from '../../../../src/objects/deletion-gate.ts';
import { kmsNodes } from '../../../support/kms-nodes.ts';
import { holdGate } from '../../../support/open-gate.ts';

const account = '111122223333';
const DAY_MS = 86_400_000;

function service() {
  const { start, ...rest } = kmsNodes();
  return { kms: start(), again: start(), ...rest };
}

test('a deleted key can be restored until its deletion date, and leaves no secret behind afterwards', async () => {
  const { kms, clock, rows, forgotten } = service();
  kms.start();
  const { keys } = await kms.answer({ action: 'create', account, alias: 'a' });
  const [{ key_id: key }] = keys;
  await kms.answer({ action: 'delete', key, days: 7 });
  await clock.advance(6.9 * DAY_MS);
  expect(rows.get(key)).toMatchObject({ state: 'deleting', secrets: [expect.any(String)] });
  await clock.advance(0.2 * DAY_MS);
  expect(rows.get(key)).toMatchObject({ state: 'deleted', secrets: [] });
  expect([...forgotten]).toEqual([key]);
  await expect(kms.answer({ action: 'restore', key })).rejects.toThrow(/has been deleted/);
  await expect(kms.choose(account, key)).rejects.toMatchObject({ code: 'KMS.NotFoundException' });
  await kms.stop();
});

/** A running node, and a key whose deletion it has just scheduled. */
async function pending(days) {
  const nodes = service();
  nodes.kms.start();
  const [{ key_id: key }] = (await nodes.kms.answer({ action: 'create', account })).keys;
  await nodes.kms.answer({ action: 'delete', key, days });
  const listed = async (node = nodes.kms) => (await node.answer({ key })).keys[0];
  return { ...nodes, key, listed };
}

test('a node that restarts 20 days ahead deletes nothing before the trusted time follows', async () => {
  const { kms, again, clock, skew, listed } = await pending(20);
  const before = await listed();
  await kms.stop();
  skew.nodeMs = 20 * DAY_MS;
  again.start();
  await clock.advance(1.2 * DAY_MS);
  expect(await listed(again)).toEqual(before);
});

test('a key is not deleted while the deletion gate is closed', async () => {
  const { gate, clock, listed } = await pending(7);
  const release = holdGate(gate);
  await clock.advance(7.5 * DAY_MS);
  expect((await listed()).state).toBe('deleting');
  release();
  expect((await listed()).state).toBe('deleted');
});

test('a deletion that a wrong clock has scheduled a year ahead gets a new period', async () => {
  const { kms, key, skew, clock, listed } = await pending(7);
  await kms.answer({ action: 'restore', key });
  skew.trustedMs = 365 * DAY_MS;
  await kms.answer({ action: 'delete', key, days: 7 });
  skew.trustedMs = 0;
  await clock.advance(7.2 * DAY_MS);
  expect((await listed()).state).toBe('deleted');
});

/** A key with a period of seven days, on a machine that has the trusted time of a real node. */
async function pendingOnMachine() {
  const { start, clock, skew, rows } = kmsNodes();
  const wall = { nowMs: () => clock.nowMs() + skew.nodeMs, monotonicMs: () => clock.monotonicMs() };
  let saved = { provenMs: 0, gaps: [] };
  let key;
  /** Starts the machine, and stops it after so many days. Returns the record of the key. */
  const run = async (days, meanwhile = () => {}) => {
    const time = new Timeline(wall, saved, () => {});
    const kms = start({ time, gate: new DeletionGate(time) });
    kms.start();
    if (key === undefined) {
      [{ key_id: key }] = (await kms.answer({ action: 'create', account })).keys;
      await kms.answer({ action: 'delete', key, days: 7 });
    }
    meanwhile();
    await clock.advance(days * DAY_MS);
    await kms.stop();
    saved = time.saved;
    return rows.get(key);
  };
  return { run, skew };
}

test.each([
  [12, 12],
  [4, 20],
  [8, 20 * 24],
])('a machine that runs for %d hours and is off for %d keeps the date of a key', async (on, off) => {
  const { run, skew } = await pendingOnMachine();
  let key = await run(on / 24);
  const { deletes } = key;
  for (let starts = 1; starts <= 10 && key.state === 'deleting'; starts += 1) {
    skew.nodeMs += (off / 24) * DAY_MS;
    key = await run(on / 24);
    if (starts * (on + off) + on < 7 * 24) expect(key.state).toBe('deleting');
  }
  expect(key).toMatchObject({ state: 'deleted', deletes });
});

test.each([40, 365])('a clock that jumps by %d days does not shorten the wait', async (days) => {
  const { run, skew } = await pendingOnMachine();
  expect((await run(3, () => (skew.nodeMs = days * DAY_MS))).state).toBe('deleting');
  expect((await run(3.9)).state).toBe('deleting');
  expect((await run(0.2)).state).toBe('deleted');
});

test('a deletion that an earlier release has dated a year back gets its whole period', async () => {
  const { key, rows, clock, listed } = await pending(7);
  const { waitDays: _waitDays, ...record } = rows.get(key);
  rows.set(key, { ...record, deletes: new Date(-358 * DAY_MS).toISOString() });
  await clock.advance(6.9 * DAY_MS);
  expect((await listed()).state).toBe('deleting');
  await clock.advance(0.3 * DAY_MS);
  expect((await listed()).state).toBe('deleted');
});

test('a key that is long overdue at a start gets a new waiting period', async () => {
  const { kms, again, clock, listed } = await pending(10);
  await kms.stop();
  await clock.advance(40 * DAY_MS);
  again.start();
  const deletes = new Date(50 * DAY_MS).toISOString();
  expect(await listed(again)).toMatchObject({ state: 'deleting', deletes });
  await clock.advance(9.9 * DAY_MS);
  expect((await listed(again)).state).toBe('deleting');
  await clock.advance(0.2 * DAY_MS);
  expect((await listed(again)).state).toBe('deleted');
});

test('a cancelled deletion is counted in the record', async () => {
  const { kms, key, rows } = await pending(7);
  await kms.answer({ action: 'restore', key });
  expect(rows.get(key)).toMatchObject({ state: 'disabled', cancellations: 1 });
});

test('two nodes that concurrently need the default key of an account get the same one', async () => {
  const { kms, again, rows } = service();
  const [one, other] = await Promise.all([kms.choose(account, undefined), again.choose(account, undefined)]);
  expect(other.arn).toBe(one.arn);
  expect(Buffer.from(other.secret.bytes).equals(one.secret.bytes)).toBe(true);
  expect(rows.size).toBe(1);
});

test('the name of a deleted key can be reused, also that of the default key of the account', async () => {
  const { kms, again, clock } = service();
  kms.start();
  const { arn } = await kms.choose(account, undefined);
  await kms.answer({ action: 'create', account, alias: 'a' });
  for (const key of ['alias/aws/s3', 'alias/a'])
    await kms.answer({ action: 'delete', account, key, days: 7 });
  await expect(kms.choose(account, undefined)).rejects.toMatchObject({
    code: 'KMS.KMSInvalidStateException',
  });
  await expect(kms.answer({ action: 'create', account, alias: 'a' })).rejects.toThrow(/already/);
  await clock.advance(7.1 * DAY_MS);
  await kms.answer({ action: 'create', account, alias: 'a' });
  const [one, other] = await Promise.all([kms.choose(account, undefined), again.choose(account, undefined)]);
  expect(one.arn).not.toBe(arn);
  expect(other.arn).toBe(one.arn);
  await kms.stop();
});

test('data that was encrypted before a rotation keeps its secret', async () => {
  const { kms } = service();
  const before = await kms.choose(account, undefined);
  await kms.answer({ action: 'rotate', key: 'alias/aws/s3', account });
  const after = await kms.choose(account, undefined);
  expect(after).toMatchObject({ arn: before.arn, generation: 2 });
  const secretOf = (generation) => kms.secretOf({ algorithm: 'aws:kms', key: before.arn, generation }).bytes;
  expect(secretOf(1)).toEqual(before.secret.bytes);
  expect(secretOf(2)).toEqual(after.secret.bytes);
  expect(secretOf(1)).not.toEqual(secretOf(2));
});

test('keys of an account are found by id, ARN and alias, but not by the alias of another account', async () => {
  const { kms } = service();
  const [{ key_id: id, arn }] = (await kms.answer({ action: 'create', account, alias: 'x/y' })).keys;
  for (const name of [id, arn, 'alias/x/y', 'x/y', `arn:aws:kms:here:${account}:alias/x/y`])
    expect((await kms.choose(account, name)).arn).toBe(arn);
  const refusal = async (owner, name) => (await kms.choose(owner, name).catch((error) => error)).code;
  const other = '444455556666';
  expect(await refusal(other, 'alias/x/y')).toBe('KMS.NotFoundException');
  expect(await refusal(account, arn.replace('here', 'there'))).toBe('KMS.NotFoundException');
  // Whether another account has a key is not told.
  expect(await refusal(account, arn.replace(account, other))).toBe('AccessDenied');
  expect(await refusal(other, arn.replace(id, 'none'))).toBe('AccessDenied');
});

test('an alias of another account is not acted on, and the refusal names that account', async () => {
  const { kms } = service();
  await kms.answer({ action: 'create', account, alias: 'a' });
  await expect(kms.answer({ action: 'delete', account: '444455556666', key: 'alias/a' })).rejects.toThrow(
    `there is no key alias/a in this account. Add --account ${account}.`,
  );
});

test('a caller that may not use a key learns nothing of its state', async () => {
  const { kms } = service();
  const [{ arn }] = (await kms.answer({ action: 'create', account, alias: 'a' })).keys;
  await kms.answer({ action: 'disable', key: arn });
  const asked = [];
  const refuse = async (key) => {
    asked.push(key);
    throw new Error('no');
  };
  await expect(kms.choose(account, 'alias/a', refuse)).rejects.toThrow('no');
  expect(asked).toEqual([arn]);
});

test('a node names the enabled keys with a secret that none of its cluster keys opens', async () => {
  const { start, cipher: previousCipher, rows } = kmsNodes();
  const [{ key_id: key }] = (await start().answer({ action: 'create', account })).keys;
  rows.set('guarded', { ...rows.get(key), id: 'guarded', guard: 'of-vault' });
  const cipher = new SecretCipher(Buffer.alloc(32, 1));
  const [lacking, complete] = [start({ cipher }), start({ cipher, previousCipher })];
  expect([lacking.unreadableKeys(), complete.unreadableKeys()]).toEqual([[key], []]);
  await lacking.answer({ action: 'disable', key });
  expect(lacking.unreadableKeys()).toEqual([]);
  await lacking.answer({ action: 'enable', key });
  await expect(lacking.answer({ action: 'rotate', key })).rejects.toThrow('cannot decrypt 1 of');
  expect(lacking.unreadableKeys()).toEqual([key]);
  await complete.answer({ action: 'rotate', key });
  expect(lacking.unreadableKeys()).toEqual([]);
});

test('many keys are tried over several reports, and each only once', () => {
  const { start, cipher, rows } = kmsNodes();
  for (let at = 0; at < 700; at += 1) rows.set(at, { id: String(at), state: 'enabled', secrets: ['AAAA'] });
  const [kms, decrypt] = [start(), jest.spyOn(cipher, 'decrypt')];
  expect([1, 2, 3].map(() => kms.unreadableKeys().length)).toEqual([500, 700, 700]);
  expect(decrypt).toHaveBeenCalledTimes(700);
});
