// An import withdraws access before it copies objects, and grants it afterwards, wherever it is interrupted.

import { describe, expect, test } from '@jest/globals';
import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { CommandError } from '../../../../src/tools/cli/command.ts';
import { BucketSettings } from '../../../../src/tools/cli/store/import/bucket-settings.ts';
import { SourceError } from '../../../../src/tools/cli/store/import/failures.ts';
import { NotAcceptedError } from '../../../../src/tools/cli/store/import/listed-items.ts';
import { SETTINGS } from '../../../../src/tools/cli/store/import/setting-table.ts';
import { ObjectBench } from '../../../support/object-bench.ts';
import { benchOn, outcomeOf } from '../../../support/service-bench.ts';

const Bucket = 'photos';
const ONLY_COPIES = { isComplete: true, own: 0, kept: 0, outdated: 0 };
const UNREADABLE = new SourceError(403, 'AccessDenied', 'denied');

const statement = (Effect, prefixes, more) => ({
  ...{ Effect, Principal: { AWS: ['*'] }, Action: ['s3:GetObject'] },
  Resource: prefixes.map((prefix) => `arn:aws:s3:::${Bucket}/${prefix}*`),
  ...more,
});
const policy = (...Statement) => ({ policy: JSON.stringify({ Version: '2012-10-17', Statement }) });
const open = (...prefixes) => policy(statement('Allow', prefixes));
const xml = (name, content) => `<${name}>${content}</${name}>`;
const block = (flag) => ({ publicAccessBlock: xml('PublicAccessBlockConfiguration', xml(flag, 'true')) });
const tag = (value) => ({
  tagging: xml('Tagging', xml('TagSet', xml('Tag', xml('Key', 'open') + xml('Value', value)))),
});
const cors = (...origins) => ({
  cors: xml(
    'CORSConfiguration',
    origins.map((one) => xml('CORSRule', xml('AllowedOrigin', one) + xml('AllowedMethod', 'GET'))).join(''),
  ),
});
const WEBSITE = { website: xml('WebsiteConfiguration', xml('IndexDocument', xml('Suffix', 'index.html'))) };
const PAYER = { requestPayment: xml('RequestPaymentConfiguration', xml('Payer', 'Requester')) };
const IF_TAGGED = policy(
  statement('Allow', ['a'], { Condition: { StringEquals: { 's3:BucketTag/open': 'yes' } } }),
);

/** A bucket with the objects `a`, `b` and `c`, and the journal of its import. */
async function start(isMinio = false) {
  const bench = await benchOn(new ObjectBench());
  const ask = async (name, request, asked) => (await bench.ask(name, { Bucket, ...request }, asked)).result;
  for (const Key of 'abc') await ask('PutObject', { Key }, { body: 'x' });
  const noted = new Map();
  const world = { ask, atSource: {}, failed: [], reasons: [], beforeStep: () => undefined };
  const call = (method) => async (request) => {
    if (!method.startsWith('get')) world.beforeStep(method);
    return ask(method[0].toUpperCase() + method.slice(1), request);
  };
  const store = new Proxy({}, { get: (_, method) => call(method) });
  const report = {
    fail: async ({ Setting }) => world.failed.push(Setting),
    ...Object.fromEntries(
      ['countSetting', 'addPublicBucket', 'addKeptSetting'].map((name) => [name, () => 0]),
    ),
  };
  const setting = async (_, query) => {
    if (world.atSource[query] === UNREADABLE) throw UNREADABLE;
    return world.atSource[query];
  };
  const journal = {
    setting: (_, name) => noted.get(name),
    noteSetting: async (_, name, copied) => {
      world.beforeStep('note');
      noted.set(name, copied);
    },
    paused: () => undefined,
    predatesRecovery: () => false,
  };
  const list = async ({ subject, item }, reason) => {
    if (item === world.accepted) return true;
    world.reasons.push(reason);
    await report.fail(subject);
    return false;
  };
  const items = { list };
  const parts = { source: { setting, isMinio }, journal, report, items, skipped: [], overwrites: false };
  /** What an anonymous caller or a browser can use. */
  world.access = async () => {
    const found = [];
    for (const Key of 'abc')
      if ((await outcomeOf(ask('HeadObject', { Key }, { account: undefined }))) === 'ok') found.push(Key);
    if ((await outcomeOf(ask('GetBucketWebsite'))) === 'ok') found.push('site');
    if ((await outcomeOf(ask('GetBucketCors'))) === 'ok')
      found.push(...(await ask('GetBucketCors')).CORSRules.flatMap((rule) => rule.AllowedOrigins));
    return found.join(' ');
  };
  /** Resolves with the access while the objects are copied. */
  world.run = async (atSource, { objects = ONLY_COPIES, meanwhile, ...more } = {}) => {
    Object.assign(world, { atSource, failed: [], reasons: [] });
    const settings = new BucketSettings({ ...parts, ...more }, store, Bucket);
    await settings.copyBeforeObjects();
    if (meanwhile !== undefined) {
      world.atSource = meanwhile;
      await settings.followWithdrawals();
    }
    const during = await world.access();
    await settings.copyAfterObjects(objects);
    return during;
  };
  world.runWithoutSettings = (atSource) => {
    world.atSource = atSource;
    return BucketSettings.requireCurrentPolicy(parts, store, Bucket);
  };
  return world;
}

const ALL = statement('Allow', ['']);
const RESTRICTED = { ...open('a'), ...block('RestrictPublicBuckets') };

/** The setting, its change, the source before and after it, and the access here during and after the run. */
const CHANGES = [
  ['policy', 'unchanged', open('a'), open('a'), 'a', 'a'],
  ['policy', 'new', {}, open('a'), '', 'a'],
  ['policy', 'deleted', open('a'), {}, '', ''],
  ['policy', 'narrowed', open('a', 'b'), open('a'), 'a', 'a'],
  ['policy', 'widened', open('a'), open('a', 'b'), 'a', 'a b'],
  ['policy', 'changed in both directions', open('a', 'b'), open('b', 'c'), 'b', 'b c'],
  ['policy', 'given a Deny', policy(ALL), policy(ALL, statement('Deny', ['a'])), '', 'b c'],
  ['policy', 'malformed', open('a'), { policy: '{' }, '', ''],
  ['policy', 'for a user', open('a'), policy({ ...ALL, Principal: { AWS: ['222222222222'] } }), '', ''],
  ['public-access-block', 'new', open('a'), RESTRICTED, '', ''],
  ['public-access-block', 'lifted', RESTRICTED, { ...open('a'), ...block('BlockPublicAcls') }, '', 'a'],
  ['public-access-block', 'unreadable', open('a'), { ...open('a'), publicAccessBlock: UNREADABLE }, '', ''],
  ['tags', 'changed', { ...IF_TAGGED, ...tag('yes') }, { ...IF_TAGGED, ...tag('no') }, '', ''],
  ['cors', 'changed', cors('x', 'y'), cors('y', 'z'), 'y', 'y z'],
  ['cors', 'deleted', cors('x'), {}, '', ''],
  ['website', 'new', {}, WEBSITE, '', 'site'],
  ['website', 'deleted', WEBSITE, {}, '', ''],
  ['request-payment', 'new', open('a'), { ...open('a'), ...PAYER }, '', ''],
].map(([name, change, before, after, during, finished]) => ({
  name,
  change,
  before,
  after,
  during,
  finished,
}));

test('every setting that is written is tested here, or is known to give no access', () => {
  const tested = new Set(CHANGES.map(({ name }) => name));
  const others = Object.entries(SETTINGS).filter(([name, { put }]) => put !== undefined && !tested.has(name));
  expect(others.map(([name]) => name)).toEqual(['versioning', 'object-lock', 'encryption', 'lifecycle']);
});

describe.each([false, true])('from MinIO: %s', (isMinio) => {
  const changes = CHANGES.filter(({ name }) => !isMinio || name === 'policy');

  test.each(changes)('$name is $change', async ({ before, after, during, finished }) => {
    const world = await start(isMinio);
    await world.run(before);
    expect([await world.run(after), await world.access()]).toEqual([during, finished]);
  });

  test.each(changes)(
    '$name is $change, and a run stops at each step',
    async ({ before, after, finished }) => {
      for (let isStopped = true, last = 0; isStopped; last += 1) {
        for (const [next, access] of [
          [after, finished],
          [{}, ''],
        ]) {
          const world = await start(isMinio);
          await world.run(before);
          let step = 0;
          world.beforeStep = () => {
            if (step++ >= last) throw new CommandError(1, 'stopped');
          };
          isStopped = await world.run(after).then(
            () => false,
            (error) => error.message === 'stopped' || Promise.reject(error),
          );
          world.beforeStep = () => undefined;
          const during = await world.run(next);
          expect(access.split(' ')).toEqual(expect.arrayContaining(during.split(' ').filter(Boolean)));
          expect(await world.access()).toBe(access);
        }
      }
    },
  );
});

describe('the objects are not copied', () => {
  const NOT_COPIED = 'its objects were not copied';

  test.each(['AccessDenied', 'InternalError'])('if a withdrawal fails with %s', async (code) => {
    const withdrawals = CHANGES.filter(({ change }) => ['deleted', 'narrowed', 'changed'].includes(change));
    for (const { before, after } of [...withdrawals, { before: open('a'), after: RESTRICTED }]) {
      const world = await start();
      await world.run(before);
      world.beforeStep = (step) => {
        if (step !== 'note') throw new S3Error(code);
      };
      await expect(world.run(after)).rejects.toThrow(NOT_COPIED);
    }
  });

  test('if a copied policy is unreadable at the source, and the bucket stays readable', async () => {
    const world = await start();
    expect(await world.run({ policy: UNREADABLE })).toBe('');
    await world.run(open('a'));
    await expect(world.run({ policy: UNREADABLE })).rejects.toThrow(NOT_COPIED);
    expect(await world.access()).toBe('a');
  });

  test('if the run may not replace an outdated policy', async () => {
    const world = await start();
    await world.run(open('a'));
    expect(await world.run(open('a'), { skipped: ['policy'] })).toBe('a');
    await world.runWithoutSettings(open('a'));
    await expect(world.run({}, { skipped: ['policy'] })).rejects.toThrow(NOT_COPIED);
    for (const atSource of [{}, RESTRICTED])
      await expect(world.runWithoutSettings(atSource)).rejects.toThrow(NOT_COPIED);
  });
});

test('a new Deny refuses reads at once, and the writes of the import only afterwards', async () => {
  const world = await start();
  const outcomes = async () => [
    await outcomeOf(world.ask('HeadObject', { Key: 'a' })),
    await outcomeOf(world.ask('PutObject', { Key: 'a' }, { body: 'y' })),
  ];
  world.access = outcomes;
  const denial = policy(statement('Deny', ['a'], { Action: 's3:*' }));
  expect([await world.run(denial), await outcomes()]).toEqual([
    ['AccessDenied', 'ok'],
    ['AccessDenied', 'AccessDenied'],
  ]);
});

test('a policy that was changed here stays, unless --overwrite replaces it', async () => {
  const world = await start();
  await world.run(open('a'));
  await world.ask('PutBucketPolicy', { Policy: open('a', 'b').policy });
  world.accepted = 'access';
  expect([await world.run(open('a', 'c')), await world.access()]).toEqual(['a b', 'a b']);
  expect([await world.run(open('a', 'c'), { overwrites: true }), await world.access()]).toEqual(['a', 'a c']);
});

describe('a policy that was set here', () => {
  const NAMED = policy(statement('Allow', ['a'], { Principal: { AWS: ['222222222222'] } }));
  const startWith = async ({ policy: Policy }) => {
    const world = await start();
    await world.ask('PutBucketPolicy', { Policy });
    return world;
  };

  test.each([
    ['has no policy', open('a'), {}],
    ['has no policy, and this one names an account', NAMED, {}],
    ['allows less', open('a', 'b'), open('a')],
    ['has a Deny too', policy(ALL), policy(ALL, statement('Deny', ['a']))],
    ['does not show its policy', open('a'), { policy: UNREADABLE }],
  ])('keeps every kind of run from copying if the source %s', async (_, here, atSource) => {
    const world = await startWith(here);
    for (const flags of [{}, { skipped: ['policy'] }])
      await expect(world.run(atSource, flags)).rejects.toThrow(NotAcceptedError);
    await expect(world.runWithoutSettings(atSource)).rejects.toThrow(NotAcceptedError);
    expect(world.reasons.at(-1).includes('PUBLIC')).toBe(here !== NAMED);
    world.accepted = 'access';
    await world.run(atSource);
    expect((await world.ask('GetBucketPolicy')).Policy).toBe(here.policy);
  });

  test('stops a run only once it allows more than at the source', async () => {
    const world = await startWith(open('a'));
    await world.runWithoutSettings(open('a', 'b'));
    await expect(world.runWithoutSettings(RESTRICTED)).rejects.toThrow(NotAcceptedError);
    expect([await world.run(open('a', 'b')), world.failed]).toEqual(['a', ['policy']]);
    await expect(world.run(open('a', 'b'), { meanwhile: open('b') })).rejects.toThrow(NotAcceptedError);
  });
});

test('a policy that the source withdraws during the run is not granted', async () => {
  const world = await start();
  await world.run(open('a'), { meanwhile: {} });
  expect(await world.access()).toBe('');
});

test('a repeated run follows a withdrawal at the source, and stops if it cannot', async () => {
  const world = await start();
  for (const [meanwhile, during] of [
    [open('a', 'b'), 'a b'],
    [open('b'), 'b'],
    [RESTRICTED, ''],
  ]) {
    await world.run(open('a', 'b'));
    expect(await world.run(open('a', 'b'), { meanwhile })).toBe(during);
  }
  const other = await start();
  await other.run(open('a'));
  await expect(other.run(open('a'), { meanwhile: { policy: UNREADABLE } })).rejects.toThrow('not copied');
});

test.each([
  ['policy', {}, open('a')],
  ['public-access-block', RESTRICTED, { ...open('a'), ...block('BlockPublicAcls') }],
])('%s gives no new access to an outdated copy', async (name, before, after) => {
  const world = await start();
  await world.run(before);
  await world.run(after, { objects: { ...ONLY_COPIES, outdated: 1 } });
  expect([await world.access(), world.failed]).toEqual(['', [name]]);
  await world.run(after);
  expect([await world.access(), world.failed]).toEqual(['a', []]);
});

describe('a Deny in a policy that this cluster refuses', () => {
  const NO_DELETION = statement('Deny', ['a'], { Action: 's3:DeleteObject' });
  const deletion = (world) => outcomeOf(world.ask('DeleteObject', { Key: 'a' }));
  const UNSTORABLE = [
    ['names a user of Ceph', { ...NO_DELETION, Principal: { AWS: ['arn:aws:iam:::user/bob'] } }],
    ['has an action without a resource', { ...NO_DELETION, Action: ['s3:DeleteObject', 's3:ListBucket'] }],
    ['is too large', statement('Deny', ['a', ...Array.from({ length: 900 }, (_, at) => `folder-${at}`)])],
  ];

  test.each(UNSTORABLE)('stops the copying if it %s, after the grants are withdrawn', async (_, denial) => {
    for (const before of [{}, open('b')]) {
      const world = await start();
      await world.run(before);
      await expect(world.run(policy(ALL, denial))).rejects.toThrow(/not copied.*put-bucket-policy/);
      expect(await world.access()).toBe('');
    }
  });

  test.each(UNSTORABLE)('is left to an operator who skips or replaces it, if it %s', async (_, denial) => {
    const world = await start();
    await world.run(policy(denial), { skipped: ['policy'] });
    await world.ask('PutBucketPolicy', { Policy: policy(NO_DELETION).policy });
    await world.run(policy(denial));
    expect(await deletion(world)).toBe('AccessDenied');
  });

  test('stays if only the Allow statements are refused', async () => {
    const blocked = { ...policy(ALL, NO_DELETION), ...block('BlockPublicPolicy') };
    for (const atSource of [blocked, policy({ ...ALL, Sid: 'x'.repeat(30_000) }, NO_DELETION)]) {
      const world = await start();
      await world.run(atSource);
      expect([await world.access(), await deletion(world)]).toEqual(['', 'AccessDenied']);
    }
  });

  test('stops the copying if the key may not write it, unless it is only for anonymous callers', async () => {
    const outcomes = [];
    for (const isMinio of [false, true]) {
      const world = await start(isMinio);
      world.beforeStep = (step) => {
        if (step === 'putBucketPolicy') throw new S3Error('AccessDenied');
      };
      outcomes.push(await world.run(policy(ALL, statement('Deny', ['a']))).catch(({ message }) => message));
    }
    expect(outcomes).toEqual([expect.stringContaining('not copied'), '']);
  });
});

test('a new Deny of every action refuses reads at once, whichever key its condition tests', async () => {
  const world = await start();
  world.access = () => outcomeOf(world.ask('HeadObject', { Key: 'a' }));
  const Condition = { StringNotEquals: { 's3:prefix': 'open/' } };
  const during = await world.run(policy(statement('Deny', ['a'], { Action: 's3:*', Condition })));
  expect([during, await world.access()]).toEqual(['AccessDenied', 'AccessDenied']);
});

test('a widened Deny is listed even if it refuses the key of the import', async () => {
  const denial = statement('Deny', [], { Action: 's3:NewAction', Resource: '*' });
  const widened = expect.stringContaining('applies more widely');
  const [alone, besideAllow] = [await start(), await start()];
  for (const world of [alone, besideAllow]) world.access = () => undefined;
  await alone.run(policy(denial));
  await besideAllow.run(policy(ALL, denial));
  expect([alone.reasons, besideAllow.reasons[0]]).toEqual([[widened], widened]);
});
