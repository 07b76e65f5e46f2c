// The stored records of the IAM API.

import { readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { keyUseGroupOf, userRecordId } from '../../../src/contracts/iam.ts';
import { isFirstKeyOf } from '../../../src/contracts/key-derivation.ts';
import {
  decodeAccessKey,
  decodeKeyUses,
  decodeProvider,
  decodeRole,
} from '../../../src/metadata/records/record-codec.ts';
import { isOperatorNote, keyUsesSubject } from '../../../src/metadata/subjects.ts';
import { MetadataPlanes } from '../../support/metadata-planes.ts';
import { startNats } from '../../support/nats-server.ts';

const golden = (name) => readFileSync(`test/golden/iam/${name}.json`);

test('the golden records still decode, and are found under the same names', () => {
  const [user, key] = ['user-v2', 'user-key-v2'].map((name) => decodeAccessKey(golden(name)));
  expect(userRecordId(user.account, user.name)).toBe(user.id);
  expect([isFirstKeyOf(key, user), key.derived.grantedBy]).toEqual([true, user.iam.createdBy]);
  expect(decodeRole(golden('role-v1')).iam).toEqual(user.iam);
  expect(decodeProvider(golden('provider-v1')).iam.tags).toEqual([{ Key: 'team', Value: 'ops' }]);
  expect(Object.keys(decodeKeyUses(golden('key-uses-v1')).uses).map(keyUseGroupOf)).toEqual(['4e']);
});

test('the uses of keys reach other nodes and backups', async () => {
  const [nats, planes] = [await startNats(), new MetadataPlanes()];
  try {
    const [one, two] = [await planes.open(nats.urls, 1), await planes.open(nats.urls, 2)];
    const record = decodeKeyUses(golden('key-uses-v1'));
    await one.plane.keyUses.change('0a', () => record);
    expect(await two.plane.keyUses.read('0a')).toEqual(record);
    expect(isOperatorNote(keyUsesSubject('0a'))).toBe(true);
  } finally {
    await planes.closeAll();
    await nats.stop();
  }
});
