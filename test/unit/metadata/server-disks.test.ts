// Disks under the NATS servers of three nodes: one may be full.

import { expect, test } from '@jest/globals';
import { nodeId } from '../../../src/base/core/ids.ts';
import { readCapacity } from '../../../src/metadata/space/capacity-readings.ts';
import { ServerDisks } from '../../../src/metadata/space/server-disks.ts';
import { TestClock } from '../../support/test-clock.ts';

const GIB = 1024 ** 3;

type Hear = (message: { subject: string; data: Uint8Array }) => void;

/** Nodes that hear each other; `free` says what their disks have left, in GiB. */
function cluster(free: number[], diskGib: number | number[] = 100, limitGib = 10) {
  const clock = new TestClock();
  const listeners: Hear[] = [];
  const members = { servers: 3, hasOwn: true, nodes: [1, 2, 3] };
  const connection = {
    subscribe: (_subject: string, { onMessage }: { onMessage: Hear }) => listeners.push(onMessage),
    publish: (subject: string, text: string) => {
      for (const hear of listeners) hear({ subject, data: Buffer.from(text) });
    },
  };
  const nodes = free.map((_, index) => {
    const totalBytes = (Array.isArray(diskGib) ? diskGib[index]! : diskGib) * GIB;
    const ownDisk = () => Promise.resolve({ totalBytes, availableBytes: free[index]! * GIB });
    const options = {
      connection,
      self: nodeId(index + 1),
      servers: 3,
      ownDisk,
      members: () => members,
      memoryBytes: (3 - index) * GIB,
      limitBytes: limitGib * GIB,
      clock,
    };
    return new ServerDisks(options as never);
  });
  /** What the first node makes of it once everybody has told. */
  const used = async (): Promise<number | undefined> => {
    for (const node of nodes) await node.read();
    const reading = await nodes[0]!.read();
    return reading && reading.usedBytes / reading.limitBytes;
  };
  return { members, clock, used, first: nodes[0]! };
}

test('a disk that has more to spare than metadata may take counts as empty', async () => {
  expect(await cluster([50, 20, 11]).used()).toBe(0);
});

test('one full disk leaves a quorum, a second one would end it', async () => {
  const free = [50, 0, 50];
  const { used } = cluster(free);
  expect(await used()).toBe(0);
  free[2] = 0.25;
  expect(await used()).toBe(1);
});

test.each([
  [1, 10],
  [10, 10],
  [20_480, 10],
  [100, 1000],
])(
  'a disk of %i GiB that takes shards again also takes objects again, with a limit of %i GiB',
  async (diskGib, limitGib) => {
    const free = Math.min(diskGib / 20, 0.5);
    expect(await cluster([free, free, free], diskGib, limitGib).used()).toBeLessThan(0.99);
  },
);

test('a node that has stopped reporting counts as having no free space', async () => {
  const { clock, used, first } = cluster([0, 50, 50]);
  expect(await used()).toBe(0);
  await clock.advance(60_000);
  expect(await first.read()).toBeUndefined();
});

test('a node knows the smallest disk of all servers, also while that server is down', async () => {
  const { clock, used, first } = cluster([50, 50, 0.5], [100, 100, 1]);
  await used();
  await clock.advance(60_000);
  await first.read();
  expect(first.smallestBytes).toBe(GIB);
});

test.each([
  [600_000, false],
  [800_000, true],
])(
  'for a stream with %i keys, it is %s that the smallest machine of 1 GiB is full',
  async (subjectCount, isFull) => {
    const { used, first } = cluster([50, 50, 50]);
    await used();
    const admin = {
      look: async () => ({ bytes: 0, bytesMax: Infinity, subjectCount }),
      accountStorage: async () => ({ limitBytes: Infinity }),
    };
    const readings = await readCapacity({ admin, replicas: 3, fileStoreBytes: Infinity, disks: first });
    const full = readings.filter(({ usedBytes, limitBytes }) => usedBytes >= limitBytes);
    expect(full.map(({ of }) => of)).toEqual(isFull ? ['memory'] : []);
  },
);

test('a machine that is no longer a member stops limiting the stream', async () => {
  const { members, used, first } = cluster([50, 50, 50]);
  await used();
  members.nodes = [1, 2];
  await first.read();
  expect(first.smallestMemoryBytes).toBe(2 * GIB);
});
