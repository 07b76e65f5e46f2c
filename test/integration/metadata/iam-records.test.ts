// The stored records of the IAM API.

import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { ConfiguredCredentials, principalArnOf } from '../../../src/auth/credentials.ts';
import { SecretCipher } from '../../../src/auth/secret-cipher.ts';
import { UserKeys } from '../../../src/cluster/user-keys.ts';
import { keyUseGroupOf, userRecordId } from '../../../src/contracts/iam.ts';
import { isFirstKeyOf } from '../../../src/contracts/key-derivation.ts';
import { decodeAccessKey } from '../../../src/metadata/records/record-codec.ts';
import { isOperatorNote } from '../../../src/metadata/subjects.ts';
import { systemClock as clock } from '../../../src/base/platform/clock.ts';
import { silentLogger as logger } from '../../../src/base/platform/log.ts';
import { systemRandom as random } from '../../../src/base/platform/random.ts';
import { MetadataPlanes } from '../../support/metadata-planes.ts';
import { startNats } from '../../support/nats-server.ts';
import { PROVIDERS, ROLES } from '../../../src/metadata/records/kinds.ts';
import { KEY_USES } from '../../../src/features/iam/key-uses.ts';
import { REMOVED_IMPORTS } from '../../../src/features/keys/user-removal.ts';
import { timeOf } from '../../support/open-gate.ts';

const golden = (name) => readFileSync(`test/golden/iam/${name}.json`);

const planes = new MetadataPlanes();
let nats;
let one;
beforeAll(async () => {
  nats = await startNats();
  one = (await planes.open(nats.urls, 1)).plane;
});
afterAll(async () => {
  await planes.closeAll();
  await nats.stop();
});

test('the golden records still decode, and are found under the same names', () => {
  const [user, key] = ['user-v2', 'user-key-v2'].map((name) => decodeAccessKey(golden(name)));
  expect(userRecordId(user.account, user.name)).toBe(user.id);
  expect([isFirstKeyOf(key, user), key.derived.grantedBy]).toEqual([true, user.iam.createdBy]);
  expect(ROLES.decode(golden('role-v1')).iam).toEqual(user.iam);
  expect(PROVIDERS.decode(golden('provider-v1')).iam.tags).toEqual([{ Key: 'team', Value: 'ops' }]);
  expect(Object.keys(KEY_USES.decode(golden('key-uses-v1')).uses).map(keyUseGroupOf)).toEqual(['4e']);
  expect(decodeAccessKey(golden('imported-user-v2')).importedAs).toBe('alice=Uploader');
  expect(decodeAccessKey(golden('imported-key-v2')).awaitsImport).toBe(true);
  expect(REMOVED_IMPORTS.decode(golden('removed-import-v1'))).toEqual({
    v: 1,
    account: user.account,
    id: 'alice',
  });
});

test('the uses of keys reach other nodes and backups', async () => {
  const two = (await planes.open(nats.urls, 2)).plane;
  const record = KEY_USES.decode(golden('key-uses-v1'));
  await one.records(KEY_USES).change('0a', () => record);
  expect(await two.records(KEY_USES).read('0a')).toEqual(record);
  expect(isOperatorNote(KEY_USES.subject('0a'))).toBe(true);
});

test('a key that a user rotates can delete the previous key of that user, but not the key that created it', async () => {
  const user = decodeAccessKey(golden('user-v2'));
  const { account, created } = user;
  const userKeys = new UserKeys({
    keys: one.accessKeys,
    roleTables: one,
    time: timeOf(clock),
    configured: new ConfiguredCredentials([]),
    cipher: new SecretCipher(Buffer.alloc(32, 1)),
    ...{ clock, random, logger },
  });
  const keysOf = (keyId, other) => userKeys.keysOf({ account, keyId }, other);
  await one.accessKeys.add(user);
  await one.accessKeys.add({ v: 1, id: 'CREATOR', account, name: '', secret: '', created });
  const granted = (await keysOf('CREATOR', user).create(async () => {})).id;
  const rotated = (await keysOf(granted).create(async () => {})).id;
  await keysOf(rotated).delete(granted);
  await keysOf('CREATOR').delete('CREATOR');
  const successors = [granted, 'CREATOR'].map((id) =>
    userKeys.successorOf(account, principalArnOf(account, id)),
  );
  expect(successors).toEqual([principalArnOf(account, rotated), undefined]);
});
