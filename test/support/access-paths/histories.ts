// Generates the random histories of the access property test: policies, writes, a snapshot and deletions.
//
// A history is a list of steps in plain data. Any step can be left out, so a failing history can be shortened.

import { levelOfAction } from '../../../src/auth/policy/actions.ts';
import { operations } from '../../../src/contracts/operations.ts';
import { SeededChance } from '../seeded-chance.ts';

export const OWNER_ACCOUNT = '111111111111';
export const OTHER_ACCOUNT = '222222222222';
export const FOLDERS = ['a/', 'b/'];
export const CALLERS = ['key', 'session', 'foreign', 'anonymous'];
const KEYS = ['a/name-1', 'a/name-2', 'b/name-3'];

/** Only the wildcard closes both kinds of listing, so it is drawn more often. */
const READS = [
  ...['s3:GetObject', 's3:GetObjectVersion', 's3:GetObjectTagging', 's3:GetObject*'],
  ...['s3:ListBucket', 's3:ListBucketVersions', 's3:ListBucket*', 's3:ListBucket*', 's3:ListBucket*'],
];
const DECLARED = Object.values(operations).flatMap(({ action }) => (action?.startsWith('s3:') ? action : []));
const EVERYTHING = ['s3:*', 's3:Snapshot*'];

const CONDITIONS = {
  'tagged secret': { StringEquals: { 's3:ExistingObjectTag/class': 'secret' } },
  'tagged open': { StringEquals: { 's3:ExistingObjectTag/class': 'open' } },
  'not tagged open': { StringNotEquals: { 's3:ExistingObjectTag/class': 'open' } },
  'prefix a/': { StringLike: { 's3:prefix': 'a/*' } },
  'prefix not a/': { StringNotLike: { 's3:prefix': 'a/*' } },
  snapshot: { Bool: { 'predastore:IsSnapshot': 'true' } },
  live: { Bool: { 'predastore:IsSnapshot': 'false' } },
  loopback: { IpAddress: { 'aws:SourceIp': '127.0.0.0/8' } },
};
const CONDITIONS_BY_LEVEL = {
  object: ['tagged secret', 'tagged secret', 'tagged open', 'not tagged open'],
  bucket: ['prefix a/', 'prefix not a/'],
};

const isOnObjects = (action) =>
  action.startsWith('s3:GetObject') || levelOfAction(action.toLowerCase()) === 'object';

/** A statement about one action, in the policy that `in` names. */
function narrowStatement(chance, effect) {
  const action = chance.pick(chance.chance(0.85) ? READS : DECLARED);
  const level = isOnObjects(action) ? 'object' : 'bucket';
  const specific = READS.includes(action) ? CONDITIONS_BY_LEVEL[level] : [];
  const place = chance.pick(['bucket', 'bucket', 'bucket', 'key', 'role', 'session']);
  return {
    do: 'state',
    in: place,
    effect,
    actions: [action],
    ...(place === 'bucket' && { to: chance.pick(['*', '*', OTHER_ACCOUNT]) }),
    ...(level === 'object' && { folder: chance.pick(['', '', ...FOLDERS]) }),
    ...(chance.chance(0.6) && {
      when: chance.pick([...specific, 'snapshot', 'snapshot', 'live', 'loopback']),
    }),
  };
}

/** Most histories start from wide grants, because a refusal shows nothing where no path is open. */
function wideGrants(chance) {
  const grant = (place, more = {}) => ({
    do: 'state',
    in: place,
    effect: 'Allow',
    actions: chance.pick([EVERYTHING, EVERYTHING, EVERYTHING, ['s3:Get*', 's3:List*']]),
    ...more,
  });
  const to = chance.pick(['*', '*', OTHER_ACCOUNT]);
  return [
    ...['key', 'role', 'session'].filter(() => chance.chance(0.9)).map((place) => grant(place)),
    ...(chance.chance(0.5) ? [grant('bucket', { to })] : []),
    ...(chance.chance(0.25) ? [grant('bucket', { to, when: 'snapshot', alsoLive: true })] : []),
  ];
}

const classOf = (chance) => (chance.chance(0.3) ? undefined : chance.pick(['open', 'secret']));
const put = (chance, key) => ({ do: 'put', key, class: classOf(chance), publicRead: chance.chance(0.3) });

function change(chance) {
  const key = chance.pick(KEYS);
  return chance.pick([
    () => put(chance, key),
    () => ({ do: 'tag', key, class: 'open' }),
    () => ({ do: 'tag', key, class: 'secret' }),
    () => ({ do: chance.pick(['delete', 'purge']), key }),
    () => ({ do: chance.pick(['delete', 'purge']), key }),
    () => ({ do: chance.pick(['publicAcl', 'blockPublicAccess']) }),
    () => ({ ...narrowStatement(chance, chance.pick(['Allow', 'Deny'])), in: 'bucket', to: '*' }),
  ])();
}

export function historyOf(seed) {
  const chance = new SeededChance(seed);
  const several = (least, most, make) => Array.from({ length: chance.integer(least, most) }, make);
  const options = [
    ...(chance.chance(0.6) ? [{ do: 'option', versioned: true }] : []),
    ...(chance.chance(0.15) ? [{ do: 'option', declaredPublic: true }] : []),
    ...(chance.chance(0.2) ? [{ do: 'option', onlyHttp: true }] : []),
  ];
  const ending = chance.pick([
    [{ do: 'restore', by: chance.pick(['key', 'session']) }],
    [{ do: 'deleteBucket' }, { do: 'createBucketAgain' }],
  ]);
  return [
    ...options,
    ...wideGrants(chance),
    ...several(0, 2, () => narrowStatement(chance, 'Allow')),
    ...several(1, 3, () => narrowStatement(chance, 'Deny')),
    ...KEYS.filter(() => chance.chance(0.85)).map((key) => put(chance, key)),
    { do: 'takeSnapshot', byOperator: chance.chance(0.5) },
    ...several(2, 4, () => change(chance)),
    ...ending,
  ];
}

/** The policy document of these statements. No Deny applies to `exempt`, the key that runs the history. */
export function policyOf(statements, bucket, exempt) {
  const arn = `arn:aws:s3:::${bucket}`;
  const documented = ({ in: place, effect, actions, to, folder, when }) => ({
    Effect: effect,
    Action: actions,
    Resource: folder === undefined ? [arn, `${arn}/*`] : `${arn}/${folder}*`,
    ...(place === 'bucket' && { Principal: to === '*' ? to : { AWS: to } }),
    ...((when !== undefined || effect === 'Deny') && {
      Condition: {
        ...CONDITIONS[when],
        ...(effect === 'Deny' && { ArnNotEquals: { 'aws:PrincipalArn': exempt } }),
      },
    }),
  });
  return statements
    .flatMap((one) => (one.alsoLive ? [one, { ...one, when: undefined }] : one))
    .map(documented);
}

/** Removes every step that `fails` does not need, or as many as it can until the deadline. */
export async function shortened(history, fails, deadlineMs) {
  let shortest = history;
  for (let at = history.length - 1; at >= 0 && Date.now() < deadlineMs; at -= 1) {
    const candidate = shortest.filter((_step, index) => index !== at);
    if (await fails(candidate)) shortest = candidate;
  }
  return shortest;
}
