// The records that Spinifex 1.29 wrote are accepted. Records of other forms are refused and reported.

import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CreateBucketCommand, ListBucketsCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { Kvm } from '@nats-io/kv';
import { connect } from '@nats-io/transport-node';
import { checkIamRecords } from '../../../src/cluster/doctor/iam-records.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { AccessBench, outcomeOf } from '../../support/access-bench.ts';
import { startNats } from '../../support/nats-server.ts';
import { CAPTURED, SpinifexIam } from '../../support/spinifex-iam.ts';
import { untilValue } from '../../support/until.ts';

const ACCOUNT = '000000000002';
const DENIED = '403 AccessDenied';
const UNKNOWN_KEY = '403 InvalidAccessKeyId';
const [USERS, KEYS, GROUPS] = ['spinifex-iam-users', 'spinifex-iam-access-keys', 'spinifex-iam-groups'];
const SESSIONS = 'spinifex-iam-session-credentials';
const { credentials } = CAPTURED;
const idOf = (name) => credentials[name].accessKeyId;

const errors = [];
const logger = {
  ...silentLogger,
  error: (_message, fields, condition) => errors.push({ ...fields, condition }),
  child: () => logger,
};
let nats, connection, iam, bench, directory;

beforeAll(async () => {
  nats = await startNats();
  connection = await connect({ servers: nats.urls });
  iam = await SpinifexIam.create(connection);
  await iam.putCaptured();
  const tomorrow = new Date(Date.now() + 86_400_000).toISOString();
  for (const name of Object.keys(credentials).filter((one) => one.endsWith('session')))
    await iam.change(SESSIONS, idOf(name), { expires_at: tomorrow });
  directory = await mkdtemp(join(tmpdir(), 'predastore-iam-'));
  const masterKeyFile = join(directory, 'master.key');
  await writeFile(masterKeyFile, iam.masterKey, { mode: 0o600 });
  bench = await AccessBench.start({ urls: nats.urls, iam: { masterKeyFile }, logger });
});

afterAll(async () => {
  await bench.close();
  await connection.close();
  await nats.stop();
  await rm(directory, { recursive: true, force: true });
});

const list = (keys) => outcomeOf(bench.s3(keys).send(new ListBucketsCommand({})));
const doctor = () => checkIamRecords(bench.iam);
const stored = async (bucket, key) => (await new Kvm(connection).open(bucket)).get(key);

/** A change reaches the node through its watch of the bucket. */
async function listBecomes(keys, wanted) {
  await untilValue(
    () => list(keys),
    (listed) => listed === wanted,
    20_000,
  );
}

describe('the records of Spinifex 1.29', () => {
  test.each([
    ...['admin', 'alice', 'bob', 'carol', 'replaced'].map((name) => [name, 'ok']),
    ...['admin', 'alice', 'bob', 'role', 'instance'].map((name) => [`${name} session`, 'ok']),
    ...['plain', 'suspended', 'terminating', 'root session'].map((name) => [name, DENIED]),
    ['alice inactive', UNKNOWN_KEY],
    ['replaced session', UNKNOWN_KEY],
  ])('answer ListBuckets of "%s" with %s', async (name, expected) => {
    expect(await list(credentials[name])).toBe(expected);
  });

  test("apply a group's Deny", async () => {
    const create = (name) =>
      outcomeOf(bench.s3(credentials[name]).send(new CreateBucketCommand({ Bucket: 'reports' })));
    expect([await create('carol'), await create('alice')]).toEqual([DENIED, 'ok']);
  });

  test('are all readable', async () => {
    expect(await doctor()).toEqual([expect.objectContaining({ check: 'iam', result: 'ok' })]);
    expect(errors).toEqual([]);
  });
});

test('a session without a user id belongs to the earlier of two users that were created in its second', async () => {
  const key = `${ACCOUNT}.quick`;
  const record = (await stored(USERS, `${ACCOUNT}.alice`)).json();
  Object.assign(record, { user_name: 'quick', arn: `arn:aws:iam::${ACCOUNT}:user/quick` });
  /** Returns the time of the write. `created_at` is half a second earlier, as if it had been rounded down. */
  const createUser = async (id) => {
    await iam.put(USERS, key, { ...record, user_id: id });
    const writtenMs = (await stored(USERS, key)).created.getTime();
    await iam.change(USERS, key, { created_at: new Date(writtenMs - 500).toISOString() });
    return writtenMs;
  };
  const sessionAt = async (accessKeyId, timeMs) => {
    const fields = { principal_type: 'user', session_name: 'quick', created_at: new Date(timeMs) };
    return { accessKeyId, secretAccessKey: 's', sessionToken: await iam.session(accessKeyId, 's', fields) };
  };
  await createUser('AIDAFIRST');
  await iam.remove(USERS, key);
  const writtenMs = await createUser('AIDASECOND');
  await listBecomes(await sessionAt('ASIAOFSECOND00000001', writtenMs + 1), 'ok');
  expect(await list(await sessionAt('ASIAOFFIRST000000001', writtenMs - 1))).toBe(UNKNOWN_KEY);
});

describe('a record of another form', () => {
  test.each([
    [SESSIONS, idOf('alice session'), 'principal_type', 'federated', 'alice session', UNKNOWN_KEY],
    [SESSIONS, idOf('alice session'), 'created_at', undefined, 'alice session', UNKNOWN_KEY],
    [SESSIONS, idOf('alice session'), 'user_id', 7, 'alice session', UNKNOWN_KEY],
    [SESSIONS, idOf('role session'), 'session_policy', '{"Statement":[]}', 'role session', UNKNOWN_KEY],
    [KEYS, idOf('alice'), 'status', 'Quarantined', 'alice', UNKNOWN_KEY],
    [KEYS, idOf('alice'), 'secret_access_key', 'plain-text-secret', 'alice', UNKNOWN_KEY],
    [USERS, `${ACCOUNT}.alice`, 'permissions_boundary', 'arn:aws:iam::aws:policy/X', 'alice', UNKNOWN_KEY],
    [USERS, `${ACCOUNT}.alice`, 'inline_policies', { own: '{"Version":' }, 'alice', DENIED],
    ['spinifex-iam-roles', `${ACCOUNT}.app`, 'attached_policies', [{}], 'role session', UNKNOWN_KEY],
    ['spinifex-iam-policies', `${ACCOUNT}.everything`, 'policy_document', {}, 'bob', DENIED],
    ['spinifex-accounts', ACCOUNT, 'status', { state: 'SUSPENDED' }, 'alice', DENIED],
  ])('in %s, %s, is refused and reported for its %s', async (...row) => {
    const [bucket, key, field, value, name, expected] = row;
    const before = (await stored(bucket, key)).string();
    await iam.change(bucket, key, { [field]: value });
    await listBecomes(credentials[name], expected);
    expect(await list(credentials[name])).toBe(expected);
    const lines = errors.filter((line) => line.bucket === bucket && line.field === field);
    const line = { bucket, key, field, reason: expect.any(String), condition: ['bucket', 'field'] };
    expect(lines).toEqual([line, ...lines.slice(1).map(() => line)]);
    const checks = await doctor();
    const detail = expect.stringContaining(`${key} in ${bucket} are denied: the field ${field} `);
    expect(checks).toEqual([expect.objectContaining({ result: 'failed', detail })]);
    expect(JSON.stringify([lines, checks])).not.toContain('plain-text-secret');

    await iam.put(bucket, key, before);
    await listBecomes(credentials[name], 'ok');
    expect((await doctor()).map(({ result }) => result)).toEqual(['ok']);
  });

  test('denies the members of a group, because the group may have a Deny', async () => {
    await iam.group(ACCOUNT, 'changed', {});
    await iam.change(GROUPS, `${ACCOUNT}.changed`, { inline_policies: [] });
    await iam.change(USERS, `${ACCOUNT}.replaced`, { groups: ['changed'] });
    await listBecomes(credentials.replaced, DENIED);
    await iam.remove(GROUPS, `${ACCOUNT}.changed`);
    await listBecomes(credentials.replaced, 'ok');
  });

  test('is accepted with harmless additions and with restrictions that are not set', async () => {
    const added = { source_ip: '192.0.2.1', session_policy: '', policy_arns: null, revoked: false };
    await iam.change(SESSIONS, idOf('bob session'), { ...added, revoked_at: '0001-01-01T00:00:00Z' });
    expect(await list(credentials['bob session'])).toBe('ok');
  });

  test('is found by doctor before any request uses it, and so is a new format version', async () => {
    await iam.put(GROUPS, `${ACCOUNT}.unused`, '[]');
    await iam.put(GROUPS, '_version', '2');
    expect((await doctor()).map(({ result, detail }) => [result, detail])).toEqual([
      ['failed', expect.stringContaining('the record is not a JSON object')],
      ['warning', expect.stringContaining('unknown format version 2')],
    ]);
  });
});
