// The check of the clients' history accepts what a correct store can answer, and rejects what it cannot.

import { describe, expect, test } from '@jest/globals';
import { SeededChance } from '../../../support/seeded-chance.ts';
import { Bucket, type BucketKind } from './bucket.ts';
import { Caller } from './caller.ts';
import { ABSENT, NO_MARKER, NULL_ID } from './key-model.ts';
import { readObject } from './reads.ts';
import { Snapshot } from './snapshot.ts';
import { World } from './world.ts';

/** A bucket whose history is written by hand. Each step begins after the one before it has ended. */
function history(kind: BucketKind = 'plain', client = undefined) {
  const chance = new SeededChance(1);
  const caller = new Caller({ pick: () => ({ name: 'a node', client }) }, chance, () => undefined);
  const world = new World(chance, caller, []);
  const bucket = new Bucket('photos', '111111111111', kind);
  world.buckets.push(bucket);
  const group = bucket.newGroup('hot');
  const [a, b] = group.keys;
  const span = () => ({ beganAt: caller.now(), endedAt: caller.now(), by: 'a client' });
  const lost = (change, into = group) => into.attempt({ kind: 'write', key: a, ...change }, span());
  return {
    ...{ world, bucket, group, a, b, span, lost },
    done: (change, into = group) => lost(change, into).happened(span()),
    refused: (change) => lost(change).refused(span()),
    see: (...sights) =>
      group.observe({ kind: 'see', sights: sights.map((one) => ({ key: a, ...one })) }, span()),
    list: (objects, markers, latest) =>
      group.observe({ kind: 'versions', keys: [{ key: a, objects, markers, latest }] }, span()),
  };
}

type Script = (steps: ReturnType<typeof history>, isRight: boolean) => unknown;

const SCRIPTS: [string, BucketKind, Script][] = [
  [
    'an acknowledged write is missing',
    'plain',
    ({ done, see }, isRight) => {
      done({ size: 1 });
      see({ size: isRight ? 1 : ABSENT });
    },
  ],
  ...[{ size: 2 }, { size: 2, over: 1, how: 'append' }, { size: ABSENT, id: NO_MARKER }].map(
    (change): (typeof SCRIPTS)[number] => [
      `a copy onto itself undoes ${JSON.stringify(change)}`,
      'plain',
      ({ done, lost, see, span }, isRight) => {
        done({ size: 1 });
        const copy = lost({ size: 1, rewrites: [1] });
        const began = span();
        done(change);
        copy.happened({ ...began, endedAt: span().endedAt });
        see({ size: isRight ? change.size : 1 });
      },
    ],
  ),
  [
    'a deleted object returns',
    'plain',
    ({ done, see }, isRight) => {
      done({ size: 1 });
      done({ size: ABSENT, id: NO_MARKER });
      see({ size: isRight ? ABSENT : 1 });
    },
  ],
  [
    'a write without a reply takes effect twice',
    'plain',
    ({ lost, done, see }, isRight) => {
      lost({ size: 1 });
      lost({ size: 9 });
      done({ size: 2 });
      see({ size: 1 });
      done({ size: 3 });
      see({ size: isRight ? 3 : 1 });
    },
  ],
  [
    'two appends win one offset',
    'plain',
    ({ done }, isRight) => {
      done({ size: 1, over: 0, how: 'append' });
      done({ size: 2, over: 1, how: 'append' });
      done({ size: 3, over: isRight ? 2 : 1, how: 'append' });
    },
  ],
  [
    'a condition that holds is refused',
    'plain',
    ({ done, refused }, isRight) => {
      done({ size: 1 });
      refused({ size: 2, over: isRight ? ABSENT : 1 });
    },
  ],
  [
    'a listing shows half of a rename',
    'plain',
    ({ done, lost, see, a, b }, isRight) => {
      done({ size: 1 });
      lost({ kind: 'rename', from: a, key: b });
      see({ size: isRight ? ABSENT : 1 }, { key: b, size: 1 });
    },
  ],
  [
    'an append loses the tags',
    'plain',
    ({ done, see }, isRight) => {
      done({ size: 1, tags: 'tag=1' });
      done({ size: 2, over: 1, how: 'append', tags: '' });
      see({ tags: isRight ? 'tag=1' : '' });
    },
  ],
  [
    'a noncurrent version is missing',
    'locked',
    ({ done, lost, list }, isRight) => {
      done({ size: 1, id: 'v1' });
      lost({ size: ABSENT });
      done({ size: 2, id: 'v2' });
      list([['v2', 2], ...(isRight ? [['v1', 1]] : [])], ['m1'], 'v2');
    },
  ],
  [
    'a write replaces a version although versioning is enabled',
    'locked',
    ({ done }, isRight) => {
      done({ size: 1, id: isRight ? 'v1' : NULL_ID });
    },
  ],
  [
    'a locked version is deleted',
    'locked',
    ({ done }, isRight) => {
      done({ size: 1, id: 'v1', retention: isRight ? 'GOVERNANCE' : 'COMPLIANCE' });
      done({ kind: 'drop', at: 'v1', bypass: true });
    },
  ],
  [
    'a deletion without a reply removes a version under legal hold',
    'locked',
    ({ done, lost, see }, isRight) => {
      done({ size: 1, id: 'v1', hold: !isRight });
      lost({ kind: 'drop', at: 'v1', bypass: true });
      see({ at: 'v1', isMissing: true });
    },
  ],
  [
    'a retention is shortened',
    'locked',
    ({ done }, isRight) => {
      done({ size: 1, id: 'v1', retention: 'COMPLIANCE', until: 2091 });
      done({ kind: 'revise', set: { retention: 'COMPLIANCE', until: isRight ? 2092 : 2090 } });
    },
  ],
  [
    'a repeated completion takes effect after its reply',
    'plain',
    ({ done, see }, isRight) => {
      done({ size: 1 });
      done({ size: 2, isOptional: true });
      see({ size: 1 });
      see({ size: isRight ? 1 : 2 });
    },
  ],
  [
    'a watch skips a change',
    'plain',
    ({ done, group }, isRight) => {
      for (const size of [1, 2, 3]) done({ size });
      group.feeds[0].push(...(isRight ? [1, 2] : [1, 3]));
    },
  ],
  [
    'a watch never delivers the last change',
    'plain',
    ({ done, group, span }, isRight) => {
      for (const size of [1, 2]) done({ size });
      group.feeds[0].push(1);
      group.observe({ kind: 'watched', counts: [1, 0], isCurrent: !isRight }, span());
    },
  ],
  [
    'a bucket is deleted with an object',
    'temporary',
    ({ done, bucket, span }, isRight) => {
      done({ size: 1 });
      if (isRight) done({ size: ABSENT, id: NO_MARKER });
      bucket.gone = span();
      bucket.deletionBeganAt = bucket.gone.beganAt;
    },
  ],
  [
    'a snapshot changes',
    'plain',
    ({ world, bucket, group, a, done, span }, isRight) => {
      const snapshot = new Snapshot('monday', [bucket], span().beganAt);
      for (const size of [1, 2]) done({ size });
      snapshot.seenAt = span().endedAt;
      world.snapshots.push(snapshot);
      for (const size of [1, isRight ? 1 : 2]) snapshot.see(group, { key: a, size }, 'a client');
    },
  ],
  [
    'a snapshot has a write, but not an earlier one',
    'plain',
    ({ world, bucket, group, a, done, span }, isRight) => {
      const other = bucket.newGroup('kept');
      const snapshot = new Snapshot('monday', [bucket], span().beganAt);
      done({ size: 1 });
      done({ key: other.keys[0], size: 2 }, other);
      snapshot.seenAt = span().endedAt;
      world.snapshots.push(snapshot);
      snapshot.see(group, { key: a, size: isRight ? 1 : ABSENT }, 'a client');
      snapshot.see(other, { key: other.keys[0], size: 2 }, 'a client');
    },
  ],
];

describe('the history of the simulated clients', () => {
  test.each(SCRIPTS)('is rejected if %s', (_name, kind, script) => {
    const [right, wrong] = [history(kind), history(kind)];
    script(right, true);
    script(wrong, false);
    expect(right.world.check()).toEqual([]);
    expect(wrong.world.check()).toEqual([expect.stringContaining('photos/hot-1/')]);
  });

  test('a quota has no room only if it was certainly set and certainly used up', async () => {
    const { bucket, done, lost, span } = history();
    const [first, second] = [bucket.newGroup('kept'), bucket.newGroup('kept')];
    const set = (quota, endedAt) =>
      bucket.quota.change(quota, span().beganAt, async () => ({ endedAt: endedAt(), mayHaveApplied: true }));
    done({ key: first.keys[0], size: 60 }, first);
    lost({ key: second.keys[0], size: 30 }, second);
    await set({ quota_bytes: 100 }, () => span().endedAt);
    expect([40, 41].map((size) => bucket.hadNoRoom(size, span()))).toEqual([false, true]);
    await set(undefined, () => Infinity);
    expect(bucket.hadNoRoom(41, span())).toBe(false);
  });

  test('the loss of an object excuses its absence, but no wrong byte', async () => {
    const reply = { result: { ContentLength: 100, ETag: '"1"' }, body: { bytes: [] }, headers: {} };
    const { world, bucket, group, a, done, see } = history('plain', { call: async () => reply });
    const bytes = Buffer.from(world.contents.create(100));
    done({ size: 100 });
    see({ size: ABSENT });
    group.isExcused = true;
    reply.body.bytes = [bytes];
    await readObject(world, { bucket, group, key: a });
    expect(world.check()).toEqual([]);
    bytes[70] ^= 1;
    await readObject(world, { bucket, group, key: a });
    expect(world.check()).toEqual([expect.stringContaining('first difference at 70')]);
  });
});
