// The rules by which the durability checker follows the bytes of an object from one inspection to the next.

import { expect, test } from '@jest/globals';
import { ClassHistory } from '../../support/durability/class-history.ts';
import { DeclaredFaults } from '../../support/durability/declared-faults.ts';
import { protectionProblems } from '../../support/durability/protection-check.ts';
import { ShardHistory } from '../../support/durability/shard-history.ts';
import { placeOf } from '../../support/durability/stored-shards.ts';
import { blobOf } from '../../support/durability/survival.ts';

const SIZE = 131_072;
const SCRATCH = 'REDUCED_REDUNDANCY';
const SETTINGS = {
  erasure: { dataShards: 2, parityShards: 2, writeFloor: 3, degradedWrites: true },
  storageClasses: [{ name: SCRATCH, diskKind: 'hdd', code: { k: 1, m: 0 } }],
};
const DOMAINS = new Map();
const WEAK = { write: 'weak', origin: 'first', k: 1, m: 0, nodes: [1], diskKind: 'hdd' };

/** A blob whose shards are on the disks, except those that are `missing` or `gone`. */
function blob({ gone = [], crc = 1, wrong = -1, ...fields } = {}) {
  const record = { write: 'first', size: SIZE, k: 2, m: 2, cell: 65_536, nodes: [1, 2, 3, 4], ...fields };
  const copies = record.nodes.flatMap((node, index) => {
    if ([...gone, ...(record.missing ?? [])].includes(index)) return [];
    const disk = { node, machine: `m${node}`, id: index, path: '/disk', device: `${node} ${index}` };
    const sample = Buffer.alloc(8, index === wrong ? 2 : 1);
    const place = placeOf(record.write, { index, node });
    return {
      write: record.write,
      index,
      disk,
      place,
      content: { lengthBytes: record.size / record.k, crc, sample },
    };
  });
  return blobOf(record, copies, DOMAINS);
}

function object(blobs, { key = 'key', heldBy = 'current', storageClass = undefined, ...fields } = {}) {
  const size = blobs.reduce((sum, { record }) => sum + record.size, 0);
  const record = { etag: 'etag', modified: '1', size, blobs: blobs.map((one) => one.record), ...fields };
  const revision = JSON.stringify([record, storageClass]);
  return { holder: { id: key, bucket: 'bucket', key, heldBy, storageClass, record, revision }, blobs };
}

/** Each step is a declaration, or the objects at an inspection. An object without a holder has no record. */
function problemsOf(steps, { isAtomic = true, ...options } = {}) {
  const [faults, classes] = [new DeclaredFaults(isAtomic), new ClassHistory()];
  const history = new ShardHistory(faults, classes);
  const problems: string[] = [];
  classes.note(SETTINGS, 0);
  let before;
  for (const step of steps) {
    if (typeof step === 'function') {
      step(faults);
      continue;
    }
    const objects = step.filter(({ holder }) => holder !== undefined);
    const shards = step.flatMap(({ blobs }) => blobs).flatMap(({ copies }) => copies.map((copy) => [copy]));
    const records = { holders: objects.map(({ holder }) => holder) };
    const [copies, disks] = [new Map([['first', blob().copies]]), shards.map(([{ disk }]) => disk)];
    const after = { objects, records, copies, disks, nodes: [], draining: new Set(), domains: DOMAINS };
    faults.findTouched(shards, after, 0);
    if (before)
      problems.push(
        ...protectionProblems({ before, beforeMs: 0, after, faults, classes, history, isAtomic, ...options }),
      );
    problems.push(...history.note(after, 0));
    faults.endInspection(shards, (before = after));
  }
  return problems.join('\n');
}

function problemsBetween(earlier, later, declare = (_faults) => undefined, options = {}) {
  return problemsOf([earlier, declare, later], options);
}

const stored = [object([blob()])];
const without = (...gone) => [object([blob({ gone })])];
const uncommitted = (...gone) => [{ blobs: [blob({ gone })] }];
const damage = (node) => (faults) => faults.noteDamage({ node, kind: 'lost' }, 0);
const command = (line) => (faults) => faults.noteCommand(line.split(' '));

test('damage excuses only the shards that it has destroyed, until they are repaired', () => {
  expect(problemsOf([stored, damage(2), without(1)])).toBe('');
  expect(problemsOf([stored, damage(3), without(1)])).toMatch(/1 instead of 2 shards/);
  expect(problemsOf([stored, damage(2), stored, without(1)])).toMatch(/1 ABSENT from node 2/);
  expect(problemsOf([stored, damage(2), without(1), stored, without(1)])).toMatch(/1 ABSENT from node 2/);
});

test('a new record may lack a shard only if that was stored before the damage', () => {
  const later = [damage(2), uncommitted(1, 3), [object([blob({ gone: [1], missing: [3] })])]];
  expect(problemsOf([uncommitted(3), ...later])).toBe('');
  expect(problemsOf([[], ...later])).toMatch(/its floor promises 1/);
  // Real processes may have stored it after the last inspection.
  expect(problemsOf([[], ...later], { isAtomic: false })).toBe('');
  expect(problemsOf([[], damage(2), [], without(1, 3)], { isAtomic: false })).toMatch(/its floor promises 1/);
});

test('a recovery excuses only the shards of earlier writes that it did not find', () => {
  const recovered = (found) => problemsOf([command('recover --apply'), found, without(1, 3)]);
  expect(recovered(uncommitted(1, 3))).toBe('');
  expect(recovered(uncommitted())).toMatch(/its floor promises 1/);
  expect(recovered([])).toMatch(/its floor promises 1/);
});

test('a forced command excuses only the shards of the disk that it names', () => {
  const after = (line) => problemsOf([stored, command(line), without(1)]);
  expect(after('disk remove 1 --node 2 --force')).toBe('');
  expect(after('disk remove 2 --node 2 --force')).toMatch(/1 ABSENT from node 2/);
  expect(after('disk remove 1 --node 2')).toMatch(/1 ABSENT from node 2/);
});

test('data may move to a weaker layout only if its own class asks for that', () => {
  expect(problemsBetween(stored, [object([blob(WEAK)], { storageClass: SCRATCH })])).toBe('');
  const copy = object([blob(WEAK)], { key: 'copy', storageClass: SCRATCH });
  expect(problemsBetween(stored, [...stored, copy])).toBe('');
  expect(problemsBetween(stored, [object([blob(WEAK)]), copy])).toMatch(
    /^bucket\/key .* 0 instead of 2 shards/,
  );
});

test('a snapshot does not follow its object into a weaker class', () => {
  const weakened = object([blob(WEAK)], { heldBy: 'snapshot', storageClass: SCRATCH });
  expect(problemsBetween([object([blob()], { heldBy: 'snapshot' })], [weakened])).toMatch(/0 instead of 2/);
});

test('an append may be degraded, but a merge may not weaken the earlier bytes', () => {
  const append = { etag: 'longer', modified: '2', appended: { id: 'second', from: SIZE } };
  const added = blob({ write: 'second', missing: [3] });
  expect(problemsBetween(stored, [object([blob(), added], append)])).toBe('');
  const merged = blob({ write: 'merged', size: 2 * SIZE, missing: [3] });
  expect(problemsBetween(stored, [object([merged], append)])).toMatch(/1 instead of 2 shards/);
});

test('a new write needs its floor, whatever it replaces', () => {
  const written = (missing) => [object([blob({ write: 'second', missing })], { modified: '2' })];
  expect(problemsBetween(stored, written([3]))).toBe('');
  expect(problemsBetween(stored, written([2, 3]))).toMatch(/0 spare shards, but its floor promises 1/);
});

test('a new record must list the shards that it lacks, even above its floor', () => {
  expect(problemsBetween([], without(3))).toMatch(/neither synced nor listed as missing/);
});

test('a copy needs the parity of its own class', () => {
  const source = object([blob(WEAK)], { storageClass: SCRATCH });
  const copied = (storageClass) => [source, object([blob(WEAK)], { key: 'copy', storageClass })];
  expect(problemsBetween([source], copied(SCRATCH))).toBe('');
  expect(problemsBetween([source], copied('STANDARD'))).toMatch(/0 parity shards, but its class has 2/);
  const later = [source, object([blob(WEAK)], { key: 'copy', request: 'A' })];
  expect(problemsBetween([source], later, (faults) => faults.noteSelfCopy('A'))).toBe('');
  expect(problemsBetween([source], later, (faults) => faults.noteSelfCopy('B'))).toMatch(/0 parity shards/);
});

test('a copy onto itself keeps the protection, if sizes tell it from an upload', () => {
  const later = [object([blob({ write: 'second', missing: [3] })], { modified: '2', request: 'copy' })];
  expect(problemsBetween(stored, later)).toBe('');
  expect(problemsBetween(stored, later, undefined, { hasUniqueSizes: true })).toMatch(/1 instead of 2/);
});

test('a restore gives an object neither the bytes nor the class of its weaker copy', () => {
  const restored = (later) =>
    problemsBetween(stored, [later], (faults) => faults.noteRestore(), { isRestored: true });
  expect(restored(object([blob({ write: 'second', origin: 'first', missing: [3] })]))).toBe('');
  expect(restored(object([blob(WEAK)]))).toMatch(/a restore has exchanged blob first/);
  expect(restored(object([blob()], { storageClass: SCRATCH }))).toMatch(/a weaker class/);
});

test('a renamed object keeps its protection', () => {
  const renamed = object([blob({ write: 'second', origin: 'first', missing: [3] })], { key: 'other' });
  expect(problemsBetween(stored, [renamed])).toMatch(/^bucket\/other .* 1 instead of 2 shards/);
});

test('a shard may join another one on a machine only to leave a failing disk', () => {
  const moved = [object([blob({ nodes: [1, 2, 3, 1] })])];
  expect(problemsBetween(stored, moved)).toMatch(/1 instead of 2 machines/);
  const failing = (device) => (faults) => faults.noteFailingDisk(device);
  expect(problemsBetween(stored, moved, failing('4 3'))).toBe('');
  expect(problemsBetween(stored, moved, failing('4 2'))).toMatch(/1 instead of 2 machines/);
  expect(problemsOf([failing('4 3'), [], stored, moved])).toMatch(/1 instead of 2 machines/);
});

test('a rebuilt shard must have the bytes that it first had', () => {
  expect(problemsBetween(stored, [object([blob({ crc: 2 })])])).toMatch(/other bytes than it first had/);
});

test('a shard that a repair stores for the first time must fit the others', () => {
  const degraded = [object([blob({ missing: [3] })])];
  expect(problemsBetween(degraded, stored)).toBe('');
  expect(problemsBetween(degraded, [object([blob({ wrong: 3 })])])).toMatch(/parity does not fit/);
});
