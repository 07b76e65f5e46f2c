// The keys and sessions that the session of a role obtains expire, and end with their subject or user.

import { beforeEach, describe, expect } from '@jest/globals';
import {
  account,
  allow,
  arnOf,
  ask,
  attempt,
  cluster,
  contextOf,
  create,
  firstKey,
  lagging,
  listed,
  node,
  outcome,
  policyOf,
  reads,
  remove,
  revoke,
  stored,
  story,
} from './key-bench.ts';

const { subjectHolder } = await import('../../../src/auth/sessions/holders.ts');
const { scheduleTable } = await import('../../../src/features/snapshots/schedule-table.ts');
const { keyOperations } = await import('../../../src/features/keys/operations.ts');
const { requireValidSessions } = await import('../../../src/s3/service/access/session-guard.ts');

const YEAR_MS = 365 * 86_400_000;

describe('a session of a role', () => {
  const changeRole = (fields) =>
    node.metadata.roles.change(account, 'staff', (role) => fields && { ...role, ...fields });
  const revokeSubject = (subject, at = node, provider = 'https://id.test') =>
    at.revocations.revoke({ web_identity: { provider, subject, account } });
  /** `more` has further fields of the request. */
  async function sessionOf(fields, more = {}) {
    const role = { name: 'staff', id: 'role-1', generation: 0, sessionName: 'same', ...fields };
    return (await node.parts.sessions.issueSession({ account, role, durationSeconds: 900, ...more }))
      .credential;
  }
  async function chainedBy(credential, durationSeconds = 900) {
    const { sessionToken, principalArn = arnOf(credential) } = credential;
    const { sessions, identities } = node.parts;
    const caller = await (sessionToken
      ? sessions.identityOf(sessionToken)
      : identities.identityOf(account, principalArn));
    return sessionOf({ assumedBy: principalArn }, { caller, durationSeconds });
  }
  const person = (subject, fields = {}) =>
    sessionOf({ webIdentity: { provider: 'id.test', providerId: 'p', subject, audience: 'a' }, ...fields });

  beforeEach(() =>
    cluster.run(async () => {
      const common = { v: 1, account, created: '' };
      const provider = { ...common, id: 'p', issuer: 'https://id.test', audiences: ['a'] };
      await node.metadata.providers.change(account, 'id.test', () => provider);
      const role = { id: 'role-1', name: 'staff', description: '', trustPolicy: '{}', trustedIds: {} };
      await changeRole({
        ...common,
        ...role,
        policy: policyOf(allow(['s3:*', 'iam:*'])),
        maxSessionSeconds: 3600,
        generation: 0,
      });
    }),
  );

  story("creates keys that outlive it, within its session policy and the role's present policy", async () => {
    expect(await outcome(create(await person('alice', { policy: policyOf(allow('s3:*')) })))).toBe(
      'AccessDenied',
    );
    const policy = policyOf(allow(['iam:CreateAccessKey', 's3:ListBucket']));
    const key = await create(await person('alice', { policy }));
    await cluster.time.sleep(901_000);
    expect([await reads(key), await attempt(key, 'ListBuckets')]).toEqual(['OK', 'AccessDenied']);
    await changeRole({ policy: policyOf(allow('iam:*')) });
    expect(await reads(key)).toBe('AccessDenied');
  });

  story('creates keys only if the role names the action, whatever the session policy names', async () => {
    const policy = policyOf(allow('iam:CreateAccessKey'));
    const outcomes = [];
    for (const statement of [
      allow('*'),
      { Effect: 'Allow', NotAction: 's3:DeleteBucket', Resource: '*' },
      allow(['*', 'iam:CreateAccessKey']),
    ]) {
      await changeRole({ policy: policyOf(statement) });
      outcomes.push(await outcome(create(await person('alice', { policy }))));
    }
    expect(outcomes).toEqual(['AccessDenied', 'AccessDenied', 'OK']);
  });

  async function withSkew(skewMs, action) {
    node.process.skewMs = skewMs;
    return action().finally(() => (node.process.skewMs = 0));
  }

  story('and its key stay expired when the clock goes back', async () => {
    await changeRole({ maxKeySeconds: 900 });
    const session = await person('alice');
    const key = await create(session);
    await cluster.time.sleep(901_000);
    const outcomes = await withSkew(-900_000, async () => [await reads(session), await reads(key)]);
    expect(outcomes).toEqual(['ExpiredToken', 'AccessDenied']);
  });

  story('neither removes valid keys nor gets a longer one while the clock is ahead', async () => {
    const before = await create(await person('alice'));
    const during = await withSkew(YEAR_MS, async () => create(await person('alice')));
    expect([await reads(before), await reads(during)]).toEqual(['OK', 'AccessDenied']);
  });

  story(
    'is refused for an earlier token of a subject that was revoked while the clock was wrong',
    async () => {
      const webIdentity = { provider: 'id.test', providerId: 'p', subject: 'carol', audience: 'a' };
      const signIn = (agoMs) =>
        sessionOf({ webIdentity }, { signedInMs: node.process.clock.nowMs() - agoMs });
      await withSkew(-YEAR_MS, () => revokeSubject('carol'));
      await expect(signIn(60_000)).rejects.toThrow('Get a new token');
      await withSkew(YEAR_MS, () => revokeSubject('carol'));
      await expect(signIn(0)).rejects.toThrow('revoke the subject again');
      await revokeSubject('carol');
      await cluster.time.sleep(1_000);
      expect(await outcome(signIn(0))).toBe('OK');
    },
  );

  story('creates keys that create no keys, and that can delete themselves', async () => {
    const key = await create(await person('alice'));
    await expect(create(key)).rejects.toThrow('cannot create keys');
    await remove(key, key);
    expect(stored()).toEqual([]);
  });

  story("creates keys that expire after the role's limit, which a later limit only shortens", async () => {
    const lifetimeMs = ({ AccessKey }) => Date.parse(AccessKey.Expiration) - Date.parse(AccessKey.CreateDate);
    const session = await person('alice');
    const long = await ask(session, 'CreateAccessKey');
    await changeRole({ maxKeySeconds: 5 });
    const short = await ask(session, 'CreateAccessKey');
    expect([long, short].map(lifetimeMs)).toEqual([30 * 86_400_000, 5_000]);
    await changeRole({ maxKeySeconds: 10 });
    const both = () => Promise.all([long, short].map(({ AccessKey }) => reads(AccessKey.AccessKeyId)));
    await cluster.time.sleep(5_000);
    expect(await both()).toEqual(['OK', 'AccessDenied']);
    await cluster.time.sleep(5_000);
    expect([await both(), await listed(session)]).toEqual([['AccessDenied', 'AccessDenied'], []]);
    const next = await create(session);
    expect(stored()).toEqual([next]);
  });

  story(
    'has keys of an earlier release, which count from their creation if no finalization is dated',
    async () => {
      const key = await create(await person('alice'));
      const endMs = node.parts.nowMs() + 5_000;
      await node.metadata.accessKeys.change(key, ({ expires: _expires, ...record }) => ({
        ...record,
        created: new Date(endMs - 30 * 86_400_000).toISOString(),
      }));
      const { keys } = await node.admin.list({ access_key_id: key });
      expect([await reads(key), keys[0].expires]).toEqual(['OK', new Date(endMs).toISOString()]);
      await cluster.time.sleep(5_000);
      expect(await reads(key)).toBe('AccessDenied');
    },
  );

  story(
    'has keys of an earlier release, which last until 30 days after the upgrade is finalized',
    async () => {
      const key = await create(await person('alice'));
      const [nowMs, { members }] = [node.parts.nowMs(), node.metadata];
      const created = new Date(nowMs - 400 * 86_400_000).toISOString();
      await node.metadata.accessKeys.change(key, ({ expires: _expires, ...record }) => ({
        ...record,
        created,
      }));
      const original = Object.getOwnPropertyDescriptor(members, 'finalizedMs');
      const stateWith = async (value) => {
        Object.defineProperty(members, 'finalizedMs', { value });
        return [await reads(key), (await node.admin.list({ access_key_id: key })).keys[0].expires];
      };
      try {
        await stateWith(nowMs);
        const { AccessKey } = await ask(await person('alice'), 'CreateAccessKey');
        expect(Date.parse(AccessKey.Expiration) - Date.parse(AccessKey.CreateDate)).toBe(30 * 86_400_000);
        expect(await stateWith(nowMs)).toEqual(['OK', new Date(nowMs + 30 * 86_400_000).toISOString()]);
        expect((await stateWith(nowMs - 30 * 86_400_000))[0]).toBe('AccessDenied');
      } finally {
        Object.defineProperty(members, 'finalizedMs', original);
      }
    },
  );

  story('gives its issue time to its keys', async () => {
    const denyOlder = () => {
      const Condition = {
        DateLessThan: { 'aws:TokenIssueTime': new Date(node.parts.nowMs()).toISOString() },
      };
      const deny = { ...allow('s3:*'), Effect: 'Deny', Condition };
      return changeRole({ policy: policyOf(allow(['s3:*', 'iam:*']), deny) });
    };
    const session = await person('alice');
    await cluster.time.sleep(1_000);
    await denyOlder();
    const key = await create(session);
    expect([await reads(key), await reads(await create(await person('alice')))]).toEqual([
      'AccessDenied',
      'OK',
    ]);
  });

  story('sees only the keys of its person, whatever its name is', async () => {
    const [one, other] = [arnOf(await firstKey()), arnOf(await firstKey())];
    for (const [own, foreign] of [
      [() => person('alice'), await person('bob')],
      [() => sessionOf({ assumedBy: one }), await sessionOf({ assumedBy: other })],
    ]) {
      const key = await create(await own());
      expect([await listed(await own()), await listed(foreign)]).toEqual([[key], []]);
      expect(await outcome(remove(foreign, key))).toBe('NoSuchEntity');
    }
  });

  for (const [what, end] of Object.entries({
    'the role is deleted': () => changeRole(undefined),
    "the role's sessions are revoked": () => changeRole({ generation: 1 }),
    'the provider is removed': () => node.metadata.providers.change(account, 'id.test', () => undefined),
    'the session is revoked': (session) => node.revocations.revoke({ access_key_id: session.accessKeyId }),
    'the subject is revoked': () => revokeSubject('alice'),
  })) {
    story(`loses its keys when ${what}`, async () => {
      const session = await person('alice');
      const key = await create(session);
      expect(await reads(key)).toBe('OK');
      await end(session);
      expect(await reads(key)).toBe('AccessDenied');
    });
  }

  story(
    'ends with its subject, as do the chains that it and its keys began, but no later session',
    async () => {
      const [alice, bob] = [await person('alice'), await person('bob')];
      const [key, ofBob] = [await create(alice), await create(bob)];
      const held = [alice, key, await chainedBy(await chainedBy(alice)), await chainedBy(key)];
      const others = [bob, ofBob, await chainedBy(bob)];
      const outcomes = async (callers) => [
        ...new Set(await Promise.all(callers.map((one) => reads(one, lagging)))),
      ];
      expect(await outcomes(held)).toEqual(['OK']);
      expect(await revokeSubject('alice')).toMatchObject({ revoked_keys: 1 });
      const again = await person('alice');
      const later = [again, await chainedBy(again)];
      expect([await outcomes(held), await outcomes([...others, ...later])]).toEqual([
        ['AccessDenied'],
        ['OK'],
      ]);
      await revokeSubject('alice');
      expect(await outcomes(later)).toEqual(['AccessDenied']);
    },
  );

  story('stops its snapshot schedules with its subject, and leaves those of other subjects', async () => {
    const role = { name: 'staff', id: 'role-1', generation: 0, sessionName: 'same' };
    const web = (subject) => ({ provider: 'id.test', providerId: 'p', subject, audience: 'a' });
    const creators = {
      chained: { role, holder: subjectHolder('p', 'alice') },
      early: { role: { ...role, webIdentity: web('alice') } },
      other: { role: { ...role, webIdentity: web('bob') } },
    };
    const schedules = scheduleTable(node.metadata);
    const common = { v: 1, account, changed: '', intervalSeconds: 60, after: 0 };
    for (const [name, creator] of Object.entries(creators))
      await schedules.change(account, name, () => ({ ...common, name, creator }));
    const { stopped_schedules: stopped } = await revokeSubject('alice');
    expect(stopped.sort()).toEqual([`${account}/chained`, `${account}/early`]);
    expect(Object.keys(creators).map((name) => schedules.viewed(account, name).creator.revoked)).toEqual([
      true,
      true,
      undefined,
    ]);
  });

  describe('that uses the admin API', () => {
    const admin = () => {
      const webIdentity = { provider: 'id.test', providerId: 'p', subject: 'alice', audience: 'a' };
      return sessionOf({ webIdentity });
    };
    const createKey = async (session, request = {}) => {
      const handlers = keyOperations(node.admin, node.parts, async () => ({}));
      const call = {
        operation: 'AdminCreateKey',
        parameters: { account, ...request },
        context: contextOf(session),
      };
      return (await handlers.AdminCreateKey(call)).result;
    };

    story('creates keys that expire, obtain no keys, and end with its subject', async () => {
      await changeRole({ maxKeySeconds: 3_600 });
      const key = await createKey(await admin(), { expires: '2999-01-01T00:00:00Z' });
      const id = key.access_key_id;
      expect(Date.parse(key.expires) - node.parts.nowMs()).toBeLessThanOrEqual(3_600_000);
      const session = await chainedBy(id);
      const attempts = [create(id), create(session), createKey(session)].map(outcome);
      expect(await Promise.all(attempts)).toEqual(['AccessDenied', 'AccessDenied', 'AccessDenied']);
      expect([await reads(id), await reads(session)]).toEqual(['OK', 'OK']);
      await revokeSubject('alice');
      expect([await reads(id), await reads(session)]).toEqual(['AccessDenied', 'AccessDenied']);
    });

    story("creates no operator's key, and none unless its role names the action", async () => {
      await expect(createKey(await admin(), { account: '000000000000' })).rejects.toThrow(
        'has the admin API',
      );
      const own = `arn:aws:iam::${account}:user/staff/\${aws:username}`;
      await changeRole({ policy: policyOf(allow(['*', 'predastore:Admin']), allow('iam:*', own)) });
      await expect(createKey(await admin())).rejects.toThrow('names iam:CreateAccessKey');
    });

    story('changes keys, roles and providers only if its role names predastore:GrantAccess', async () => {
      const names = [
        'AdminLimitKey',
        'AdminCreateRole',
        'AdminSetRole',
        'AdminAddOidcProvider',
        'AdminSetOidcProvider',
        'AdminCreateJoinToken',
        'AdminChangeSetting',
      ];
      const table = requireValidSessions(
        node.parts,
        Object.fromEntries(names.map((name) => [name, async () => ({})])),
      );
      const context = contextOf(await admin());
      for (const [action, expected] of [
        ['predastore:Admin', 'AccessDenied'],
        ['predastore:GrantAccess', 'OK'],
      ]) {
        await changeRole({ policy: policyOf(allow(['*', action])) });
        for (const operation of names)
          expect(await outcome(table[operation]({ operation, context }))).toBe(expected);
      }
    });
  });

  story('continues if its subject is revoked at an unknown provider', async () => {
    const alice = await person('alice');
    await expect(revokeSubject('alice', node, 'https://other.test')).rejects.toThrow('no provider');
    expect(await reads(alice)).toBe('OK');
  });

  story('ends with the key that began its chain, even through a key that was deleted', async () => {
    const [stolen, other] = [await firstKey(), await firstKey()];
    const between = await create(stolen);
    const sessions = [await chainedBy(await chainedBy(between)), await chainedBy(other)];
    await remove(between, between);
    expect(await reads(sessions[0])).toBe('OK');
    await revoke(stolen);
    expect([await reads(sessions[0]), await reads(sessions[1])]).toEqual(['AccessDenied', 'OK']);
  });

  story('expires with the session or key that obtained it', async () => {
    const expires = new Date(node.parts.nowMs() + 5_000).toISOString();
    const callers = [
      await sessionOf({}, { durationSeconds: 5 }),
      await firstKey({ expires }),
      await firstKey(),
    ];
    const sessions = await Promise.all(callers.map(async (caller) => chainedBy(await chainedBy(caller))));
    await cluster.time.sleep(5_000);
    expect(await Promise.all(sessions.map((one) => reads(one)))).toEqual([
      'ExpiredToken',
      'ExpiredToken',
      'OK',
    ]);
  });

  story('creates no key if the key of a role assumed it', async () => {
    const session = await sessionOf({ assumedBy: arnOf(await create(await person('alice'))) });
    expect(await outcome(create(session))).toBe('AccessDenied');
  });

  story('has no key after the key that assumed the role has expired', async () => {
    const expires = new Date(node.parts.nowMs() + 5_000).toISOString();
    const session = await sessionOf({ assumedBy: arnOf(await firstKey({ expires })) });
    const key = await create(session);
    expect(await reads(key)).toBe('OK');
    await cluster.time.sleep(5_000);
    expect([await reads(key), await outcome(create(session))]).toEqual(['AccessDenied', 'AccessDenied']);
  });

  story('loses its keys, and creates no more, when the key that assumed the role is revoked', async () => {
    const stolen = await firstKey();
    const session = await sessionOf({ assumedBy: arnOf(stolen) });
    const key = await create(session);
    expect((await revoke(stolen)).also_revoked).toEqual([key]);
    expect(await outcome(create(session))).toBe('AccessDenied');
  });
});
