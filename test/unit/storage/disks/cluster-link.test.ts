// What the disks of a node conclude from the ring and the metadata.

import { expect, test } from '@jest/globals';
import { clusterLink } from '../../../../src/cluster/disks/cluster-link.ts';
import { RecordChanges } from '../../../../src/metadata/blobs/record-changes.ts';
import { keyOf } from '../../../support/segment-stores.ts';
import { ringWith } from '../../../support/placement.ts';
import { clockWithoutTimeouts } from '../../../support/test-clock.ts';

/** Node 1 of a cluster with the code 2+1, whose nodes have these numbers of disks. It holds no shards. */
function linkOf(disks: number[], use = 'unused', storageClasses: object[] = []) {
  const events: string[] = [];
  const changes = new RecordChanges();
  const ring = ringWith(disks.map((count, at) => ({ id: at + 1, disks: count })));
  // All disks of a node but one are hard disks.
  const published = disks.map((count, at) => ({ id: at + 1, diskKinds: { hdd: { disks: count - 1 } } }));
  const parts = {
    config: { erasure: { dataShards: 2, parityShards: 1 }, storageClasses },
    self: 1,
    metadata: {
      blobs: { changes, usesOf: () => Promise.resolve([use]) },
      members: { list: () => published },
    },
    ring,
    coverage: { invalidate: (event: string) => events.push(event) },
  };
  const commit = (blob: object, earlier?: object) => {
    const added = [{ write: keyOf(1).writeId, size: 500_000, k: 2, m: 1, cell: 65_536, ...blob }];
    const before = earlier ? [{ ...added[0], ...earlier }] : [];
    changes.announce('o.key', { before, after: added, added: earlier ? [] : added, released: [] });
    changes.settle();
  };
  return { link: clusterLink(parts, { all: [] }, clockWithoutTimeouts()), events, commit };
}

test('a node keeps the disks that the erasure code needs', () => {
  expect(linkOf([4]).link.whyTooFew(3)).toBeUndefined();
  expect(linkOf([3]).link.whyTooFew(2)).toBe('the cluster has 2 disks, and the erasure code 2+1 needs 3');
  expect(linkOf([2, 1, 1]).link.whyTooFew(1)).toBeUndefined();
});

test('a node keeps the disks of a kind that a storage class needs, and then holds no leftovers', async () => {
  const { link } = linkOf([3, 2, 1], 'unused', [
    { name: 'STANDARD_IA', diskKind: 'hdd', code: { k: 2, m: 1 } },
  ]);
  expect(link.whyTooFewOfKind('hdd', 2)).toBeUndefined();
  expect(link.whyTooFewOfKind('hdd', 1)).toBe(
    'the cluster has 2 hdd disks, and the storage class STANDARD_IA needs 3',
  );
  expect(link.whyTooFewOfKind('ssd', 0)).toBeUndefined();
  expect(await link.isLeftover(keyOf(1))).toBe(false);
});

test('a node keeps a disk whose shards would crowd another node', () => {
  const classes = [{ name: 'STANDARD_IA', diskKind: 'hdd', code: { k: 4, m: 2 } }];
  const { link } = linkOf([3, 4, 3], 'unused', classes);
  expect(link.whyLessTolerant('hdd', 2)).toMatch(/4\+2 tolerates would fall from 1 to 0/);
  expect([link.whyLessTolerant('hdd', 3), link.whyLessTolerant(undefined, 3)]).toEqual([
    undefined,
    undefined,
  ]);
});

test('a shard is a leftover only if no record places it here and every node takes one shard', async () => {
  expect(await linkOf([2, 1, 1]).link.isLeftover(keyOf(1))).toBe(true);
  expect(await linkOf([2, 1, 1], 'used').link.isLeftover(keyOf(1))).toBe(false);
  expect(await linkOf([2, 1]).link.isLeftover(keyOf(1))).toBe(false);
});

test('a record that is committed after the loss of its shard starts another sweep', () => {
  const { link, events, commit } = linkOf([2, 1, 1]);
  link.onShardsChanged('disk 2 failed');
  commit({ nodes: [2, 3, 4] });
  commit({ nodes: [1, 2, 3], missing: [0] });
  expect(events).toEqual(['disk 2 failed']);
  commit({ nodes: [1, 2, 3] });
  expect(events).toHaveLength(2);
});

test('so does a new kind of disk that brings a blob to this node, but not one that finds it here', () => {
  const { link, events, commit } = linkOf([2, 1, 1]);
  link.onShardsChanged('disk 2 failed');
  commit({ nodes: [1, 2, 3], diskKind: 'ssd' }, { diskKind: undefined });
  expect(events).toHaveLength(1);
  commit({ nodes: [1, 2, 3], diskKind: 'ssd' }, { nodes: [4, 2, 3], diskKind: undefined });
  expect(events).toHaveLength(2);
});
