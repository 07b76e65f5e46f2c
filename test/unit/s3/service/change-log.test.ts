// Every action of every admin operation is classified, and exactly the changes are logged with their name.

import { describe, expect, test } from '@jest/globals';
import { operationNames, operations } from '../../../../src/contracts/operations.ts';
import { adminCall } from '../../../../src/s3/gateway/admin-calls.ts';
import { withChangeLog } from '../../../../src/s3/service/access/change-log.ts';

const ADMIN = operationNames.filter((name) => operations[name].subject.startsWith('s3.admin.'));
const SECRET = 'planted-secret';

const words = (text) => text.split(' ');
const byValue = (member, values) => Object.fromEntries(words(values).map((one) => [one, { [member]: one }]));
const byMember = (members) => Object.fromEntries(words(members).map((one) => [one, { [one]: {} }]));
const named = (actions, options) => ({ reads: [{}], changes: byValue('action', actions), options });

/**
 * The operations that are declared as changes, but have several actions or change nothing. `options` has the
 * members that cannot turn a read into a change, so a new member fails the test until it is classified.
 */
const MIXED = {
  AdminAddUser: {
    reads: [],
    changes: { 'add-user': { update: false }, 'update-user': { update: true } },
    options: 'name buckets read_only account new_key',
  },
  AdminClock: { reads: [{}], changes: { confirm: { confirm_ms: 0 } }, options: '' },
  AdminClusterLeases: { reads: [{}], changes: { set: { enabled: false } }, options: 'lease_ms' },
  AdminDisks: named('add drain remove replace set', 'node disk path kind force parity'),
  AdminErasure: named(
    'set pause resume limit',
    'data_shards parity_shards write_floor force limit_mib_per_second',
  ),
  AdminFastReads: { reads: [{}], changes: { set: { rules: [] } }, options: 'bucket lease_ms' },
  AdminImportUser: {
    reads: [{ dry_run: true }, { dry_run: true, user: {} }],
    changes: { import: { dry_run: false, user: { secret_access_key: SECRET } }, deactivate: {} },
    options: 'account access_key_id restore',
  },
  AdminKms: {
    ...named('create rotate disable enable delete restore', 'key account alias description guard days after'),
    reads: [{}, { key: 'alias/photos' }],
  },
  AdminMaintenance: {
    reads: [{}],
    changes: {
      ...byValue('start', 'repair scrub orphans lifecycle copies'),
      'accept-orphans': { start: 'orphans', accept: true },
    },
    options: '',
  },
  AdminMembership: named(
    'add set drain remove accept',
    'node weight auto_weight domain default_domain force count',
  ),
  AdminMetadata: named('add move remove', 'node to force'),
  AdminRecovery: {
    ...named('complete abort resume accept', 'upload after force'),
    reads: [{}, ...Object.values(byValue('action', 'deletions expiring node uploads'))],
  },
  AdminReplication: {
    reads: [{}],
    changes: { ...byValue('action', 'pause resume verify'), refill: { action: 'verify', refill: {} } },
    options: '',
  },
  AdminRestart: { reads: [{}, { check: true }], changes: { restart: { start_id: '' } }, options: 'force' },
  AdminSnapshots: {
    reads: [
      ...Object.values(byMember('ListSnapshots DiffSnapshots ListSnapshotSchedules')),
      { RestoreSnapshot: { DryRun: true } },
    ],
    changes: byMember(
      'CreateSnapshot DeleteSnapshot LockSnapshot PutSnapshotSchedule DeleteSnapshotSchedule RestoreSnapshot ForkBucket',
    ),
    options: 'Account',
  },
  AdminStorageClasses: {
    reads: [{}, { action: 'default', bucket: 'photos' }],
    changes: { ...byValue('action', 'set apply remove'), default: { action: 'default', name: 'STANDARD' } },
    options: 'kind data_shards parity_shards overflow force apply',
  },
  AdminTestOidcProvider: { reads: [{}], changes: {}, options: 'account issuer' },
  AdminTestWebhook: { reads: [{}], changes: {}, options: 'name' },
};

function casesOf(name) {
  if (name in MIXED) return MIXED[name];
  if (operations[name].readOnly) return { reads: [{}], changes: {} };
  const action = name.slice(5).replace(/(?<=.)[A-Z]/g, '-$&');
  return { reads: [], changes: { [action.toLowerCase()]: { secret_access_key: SECRET } } };
}

async function linesOf(send) {
  const lines = [];
  await send({ info: (message, fields) => lines.push({ message, ...fields }) });
  return lines;
}

const CONTEXT = { principalArn: 'arn:aws:iam::000000000000:user/admin', origin: { sourceIp: '192.0.2.1' } };

const overNats = (operation, parameters, context = {}) =>
  linesOf((logger) =>
    withChangeLog({ [operation]: async () => ({}) }, logger)[operation]({ operation, parameters, context }),
  );

const overHttp = (operation, parameters) =>
  linesOf((logger) =>
    adminCall('POST', `/-/admin/${operation}`, { mayOperate: async () => true, logger }).handle({
      authentication: { kind: 'signed', payload: '0'.repeat(64) },
      isSecure: true,
      context: CONTEXT,
      query: new Map([['node', '1']]),
      text: async () => JSON.stringify(parameters),
      callAt: async () => ({ result: {} }),
    }),
  );

describe.each(ADMIN)('%s', (operation) => {
  const { reads, changes, options } = casesOf(operation);

  test('logs each change once with its action, and no read', async () => {
    for (const request of reads)
      expect([...(await overHttp(operation, request)), ...(await overNats(operation, request))]).toEqual([]);
    for (const [action, request] of Object.entries(changes)) {
      const message = 'an operator requested an administrative change over';
      const caller = { principal: CONTEXT.principalArn, from: '192.0.2.1' };
      expect(await overHttp(operation, request)).toEqual([
        { message: `${message} HTTP`, operation, action, ...caller },
      ]);
      expect(await overNats(operation, request)).toEqual([{ message: `${message} NATS`, operation, action }]);
      expect(await overNats(operation, request, CONTEXT)).toEqual([]);
    }
  });

  test('has no action that the table lacks', () => {
    const { actions, request } = operations[operation];
    const declared = Object.keys(actions.effects).filter((name) => actions.effects[name] !== 'read');
    expect(declared.sort()).toEqual(Object.keys(changes).sort());

    const members = request.schema.properties;
    const requests = [...reads, ...Object.values(changes)];
    for (const selector of ['action', 'start'])
      for (const value of members[selector]?.enum ?? [])
        if (value !== null) expect(requests.map((one) => one[selector])).toContain(value);
    const classified = [...requests.flatMap(Object.keys), ...words(options ?? '')];
    if (operation in MIXED) expect(classified).toEqual(expect.arrayContaining(Object.keys(members)));
  });
});

test('a request that selects no declared action is a change, and its text is not logged', async () => {
  for (const action of [SECRET, 'constructor', ['report'], { SECRET }])
    expect(await overHttp('AdminKms', { action })).toMatchObject([{ action: 'unknown' }]);
  const both = { ListSnapshots: {}, DeleteSnapshot: {} };
  expect(await overHttp('AdminSnapshots', both)).toMatchObject([{ action: 'unknown' }]);
});

test('a null counts as absent, as it does for the node', async () => {
  expect(await overHttp('AdminClock', { confirm_ms: null })).toEqual([]);
  const deletion = { ListSnapshots: null, RestoreSnapshot: null, DeleteSnapshot: {} };
  expect(await overHttp('AdminSnapshots', deletion)).toMatchObject([{ action: 'DeleteSnapshot' }]);
});
