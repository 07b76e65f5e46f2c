// Which erasure code a cluster chooses for its machines and disks, and when it leaves that to the operator.

import { beforeEach, describe, expect, test } from '@jest/globals';
import {
  checkAddition,
  checkUnattendedAddition,
  declineParityAtStart,
} from '../../../../src/cluster/layout/added-space.ts';
import { hasAutomaticCode } from '../../../../src/cluster/layout/code-choice.ts';
import { nextCodeOf, parityOutlookOf } from '../../../../src/storage/placement/code-for-space.ts';

const GIB = 2 ** 30;

/** Each disk is `SIZE` or `STORED/SIZE` in GiB. Spaces separate the disks, and `|` the machines. */
function cluster(layout: string, code = '1+0', change = (_id: number) => ({})) {
  const [k, m] = code.split('+').map(Number);
  return layout.split('|').map((machine, at) => {
    const id = at + 1;
    const disks = machine.split(' ').map((text, disk) => {
      const [size, stored = 0] = text
        .split('/')
        .reverse()
        .map((part) => Number(part) * GIB);
      const room = { room_bytes: size - stored, free_bytes: size - stored, near_full_bytes: size / 10 };
      return { state: 'active', file_system: `${id}.${disk}`, used_bytes: stored, ...room };
    });
    const { status = {}, ...place } = change(id);
    const report = { data_shards: k, parity_shards: m, code_choice: 'automatic', disks, ...status };
    return {
      id,
      host: `host-${id}`,
      isDraining: false,
      status: status === null ? undefined : report,
      ...place,
    };
  });
}

function next(...args: Parameters<typeof cluster>) {
  const code = nextCodeOf(cluster(...args));
  return typeof code === 'object' ? `${code.k}+${code.m}` : code;
}

test.each([
  ['100', '1+0', undefined],
  ['100 100', '1+0', '1+1'],
  ['100 100 100', '1+0', '1+1'],
  ['100 100 100', '1+1', undefined],
  ['100|100', '1+0', '1+1'],
  ['100|100|100', '1+0', '2+1'],
  ['100|100|100', '1+1', '2+1'],
  ['100|100|100|100|100', '2+1', undefined],
  ['100|100', '2+1', undefined],
  ['5|100|100', '1+0', '1+1'],
  ['5|100|100', '1+1', undefined],
  ['95/100|95/100|100', '1+1', undefined],
  ['100 190', '1+0', '1+1'],
  ['100 210', '1+0', 'undecided'],
  ['66/100 100', '1+0', '1+1'],
  ['67/100 100', '1+0', 'undecided'],
  ['40/100|40/100|40/100', '1+0', '2+1'],
  ['95/100|100|100', '1+0', 'undecided'],
])('the disks %s with the code %s lead to %s', (layout, code, expected) => {
  expect(next(layout, code)).toBe(expected);
});

const onSecond = (fields: object) => (id: number) => (id === 2 ? fields : {});

test.each([
  ['has a chosen code', { status: { code_choice: 'operator' } }, undefined],
  ['does not answer', { status: null }, undefined],
  ['is draining', { isDraining: true, host: 'other' }, '1+1'],
  ['shares the first machine', { host: 'host-1' }, '1+1'],
  ['shares a failure domain', { domain: 'host-1' }, '1+1'],
  ['has release 0.9.0', { status: { code_choice: undefined } }, 'undecided'],
  ['has objects with more parity', { status: { code_choice: 'unknown' } }, 'undecided'],
])('three nodes, of which one %s', (_name, fields, expected) => {
  expect(next('100|100|100', '1+0', onSecond(fields))).toBe(expected);
});

test('directories on one file system get no parity', () => {
  const nodes = cluster('100 100');
  nodes[0].status.disks[1].file_system = '1.0';
  expect(nextCodeOf(nodes)).toBeUndefined();
});

test.each([
  ['5 100', '1+1'],
  ['80/100 100', '1+1'],
  ['90/100 100', 'undecided'],
  ['92/100|50/100|100', '2+1'],
  ['97/100|50/100|100', 'undecided'],
])("with the operator's consent, the disks %s lead to %s", (layout, expected) => {
  expect(next(layout, '1+0', () => ({ status: { code_choice: 'parity' } }))).toBe(expected);
});

test.each([
  ['10/100', 1, 100, [100, 200, undefined]],
  ['1/5', 1, 100, [5, 105, 'unequal']],
  ['75/100', 2, 100, [100, 200, 'nearly-full']],
  ['99/100', 2, 100, [100, 200, 'too-full']],
  ['97/100|50/100', 3, 100, [200, 300, 'too-full']],
  ['60/100|60/100', 3, 100, [200, 300, undefined]],
])('the outlook of %s when node %i brings %i', (layout, id, size, expected) => {
  const outlook = parityOutlookOf(cluster(layout), { id, host: `host-${id}`, bytes: size * GIB });
  expect([outlook.bytesWithParity / GIB, outlook.bytesWithoutParity / GIB, outlook.obstacle]).toEqual(
    expected,
  );
});

/** A machine of `size` GiB joins a cluster that has given itself the code 1+1. */
function joinMirror(layout: string, size: number, parity?: boolean) {
  const nodes = cluster(layout, '1+1');
  const erasure = { dataShards: 1, parityShards: 1 };
  const parts = {
    layout: { config: { erasure, watermark: { full: 0, nearFull: 0.1 } } },
    members: {
      cluster: { record: { erasure, reencoding: { started: 'then', automatic: 'then' } } },
      list: () => nodes,
      ring: { record: { nodes: nodes.map(({ id }) => ({ id, state: 'active' })) } },
    },
    statusOf: (id: number) => Promise.resolve(nodes[id - 1].status),
  };
  const space = { totalBytes: size * GIB, availableBytes: size * GIB };
  return checkAddition(parts, { place: { id: 9, host: 'new', space }, parity });
}

test.each([
  ['60/100 60/100', 55],
  ['60/100 60/100', 80],
  ['100 100', 10],
])('the mirror %s asks before it moves onto a machine of %i', async (layout, size) => {
  await expect(joinMirror(layout, size)).rejects.toThrow(/nothing was changed.* instead of 100.*--parity/);
  await joinMirror(layout, size, true);
});

test.each([
  ['90/100 90/100', 101],
  ['30/100 30/100', 80],
  ['60/100|60/100', 10],
])('the mirror %s takes a machine of %i without a question', async (layout, size) => {
  await expect(joinMirror(layout, size)).resolves.toBeDefined();
});

/** A container adds a disk or a peer of `size` GiB. Resolves with the cluster record afterwards. */
async function addUnattended(nodes, size: number, place: object, fields = {}) {
  const erasure = { dataShards: 1, parityShards: 0 };
  let record = { erasure, ...fields };
  const parts = {
    layout: {
      config: { erasure, watermark: { full: 0, nearFull: 0.1 } },
      record,
      change: async (edit) => (record = edit(record)),
    },
    members: {
      list: () => nodes,
      ring: { record: { nodes: nodes.map(({ id }) => ({ id, state: 'active' })) } },
    },
    statusOf: (id: number) => Promise.resolve(nodes[id - 1].status),
  };
  const space = { totalBytes: size * GIB, availableBytes: size * GIB };
  const recordChoice = await checkUnattendedAddition(parts, { ...place, space });
  await recordChoice();
  return record;
}

describe.each([
  ['disk', { id: 1 }],
  ['peer', { id: 2, host: 'new' }],
])('a %s in the variables of a container', (_name, place) => {
  test.each(['1/5', '75/100'])('gives %s parity, although a command would ask', async (layout) => {
    expect(await addUnattended(cluster(layout), 100, place)).toHaveProperty('wantsParity', true);
  });

  test('is refused by a store that is too full for parity, until 1+0 is chosen', async () => {
    const nodes = cluster('90/100');
    await expect(addUnattended(nodes, 100, place)).rejects.toThrow(/nothing was added.*rs set 1\+0/);
    const chosen = { reencoding: { started: 'then' } };
    expect(await addUnattended(nodes, 100, place, chosen)).not.toHaveProperty('wantsParity');
  });

  test('gives an empty store parity on a file system that others have nearly filled', async () => {
    const nodes = cluster('100');
    Object.assign(nodes[0].status.disks[0], { room_bytes: GIB, free_bytes: GIB });
    expect(await addUnattended(nodes, 100, place)).toHaveProperty('wantsParity', true);
  });
});

describe('of two choices of parity', () => {
  let parts;
  const space = { totalBytes: 100 * GIB, availableBytes: 100 * GIB };
  const check = (parity: boolean, id: number) =>
    checkAddition(parts, { place: { id, host: `new-${id}`, space }, parity, startsLater: id > 1 });
  const choose = async (parity: boolean, id: number) => (await check(parity, id))();

  beforeEach(() => {
    const [nodes, erasure] = [cluster('100'), { dataShards: 1, parityShards: 0 }];
    const stored = { record: { erasure } };
    parts = {
      layout: {
        config: { erasure, watermark: { full: 0, nearFull: 0.1 } },
        change: async (edit) => (stored.record = edit(stored.record)),
      },
      members: {
        cluster: stored,
        list: () => nodes,
        ring: { record: { nodes: [{ id: 1, state: 'active' }] } },
      },
      statusOf: () => Promise.resolve(nodes[0].status),
      clock: { nowMs: () => 0 },
    };
  });

  test('--parity wins over a join with --no-parity whose node starts later', async () => {
    await choose(false, 2);
    await choose(true, 3);
    expect(await declineParityAtStart(parts)).toBe(false);
    expect(hasAutomaticCode(parts.members)).toBe(true);
    expect(parts.members.cluster.record.wantsParity).toBe(true);
  });

  test('a join with --no-parity wins over an earlier --parity, once its node starts', async () => {
    await choose(true, 2);
    await choose(false, 3);
    expect(hasAutomaticCode(parts.members)).toBe(true);
    expect(await declineParityAtStart(parts)).toBe(true);
    expect(hasAutomaticCode(parts.members)).toBe(false);
  });

  test('--parity fails if that node starts between its check and its change', async () => {
    await choose(false, 2);
    const recordChoice = await check(true, 3);
    await declineParityAtStart(parts);
    await expect(recordChoice()).rejects.toThrow(/code 1\+0/);
  });
});
