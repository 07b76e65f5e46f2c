// The models of the operations that change the tags, locks, ACL or encryption of a version.

import type { OperationName } from '../../../../src/contracts/operations.ts';
import type { Bucket } from './bucket.ts';
import { hasCustomerKey } from './customer-keys.ts';
import type { Properties } from './key-model.ts';
import { ABSENCES, drawVersion, seeAbsence } from './reads.ts';
import type { World } from './world.ts';
import { drawBypass, drawRetention, perform, type Plan } from './writes.ts';

/** The model of an operation that changes properties of a version and keeps its bytes. */
function revision<Name extends OperationName>(
  name: Name,
  draw: (
    world: World,
    bucket: Bucket,
  ) => { set: Properties; members: object; bypass?: boolean; expects?: string[] },
) {
  return async (world: World, bucket: Bucket): Promise<void> => {
    const { set, members, bypass = false, expects = [] } = draw(world, bucket);
    // The keys that are written once keep their tags and locks.
    const isAnywhere = Object.keys(set).every((property) => property === 'isKms');
    const place = isAnywhere && world.chance.chance(0.7) ? world.storedPlace(bucket) : world.hotPlace(bucket);
    if (place.group.isRetired || (set.isKms && hasCustomerKey(place.key))) return;
    const at = drawVersion(world, place, 0.5);
    const answer = await perform(world, place, {
      name,
      request: { ...members, VersionId: at } as unknown as Plan<Name>['request'],
      change: { kind: 'revise', key: place.key, at, set, bypass },
      disallowed: set.retention === undefined ? [] : ['AccessDenied'],
      expects: [...ABSENCES, ...expects],
    });
    seeAbsence(world, { ...place, at }, answer);
  };
}

export const putObjectTagging = revision('PutObjectTagging', (world) => {
  const Value = world.newName('value');
  return { set: { tags: `tag=${Value}` }, members: { Tagging: { TagSet: [{ Key: 'tag', Value }] } } };
});

export const deleteObjectTagging = revision('DeleteObjectTagging', () => ({
  set: { tags: '' },
  members: {},
}));

export const putObjectAcl = revision('PutObjectAcl', () => ({
  set: {},
  members: { ACL: 'bucket-owner-full-control' },
  expects: ['AccessControlListNotSupported'],
}));

export const putObjectLegalHold = revision('PutObjectLegalHold', ({ chance }) => {
  const hold = chance.chance(0.5);
  return { set: { hold }, members: { LegalHold: { Status: hold ? 'ON' : 'OFF' } } };
});

export const putObjectRetention = revision('PutObjectRetention', (world, bucket) => {
  const { set, document } = world.chance.chance(0.25)
    ? ({ set: { retention: '', until: 0 }, document: {} } as const)
    : drawRetention(world);
  const bypass = drawBypass(world, bucket);
  return {
    set,
    bypass: bypass === true,
    members: { Retention: document, BypassGovernanceRetention: bypass },
  };
});

export const updateObjectEncryption = revision(
  'UpdateObjectEncryption',
  ({ kmsKeys }, { account, kind }) => ({
    set: { isKms: true },
    members: { ObjectEncryption: { SSEKMS: { KMSKeyArn: kmsKeys.get(account) } } },
    expects: kind === 'locked' ? ['AccessDenied', 'InvalidRequest'] : [],
  }),
);
