// Another program fills the disks of a real cluster, which also hold its metadata. Writes are refused, reads
// and deletions recover by themselves, and deleting objects or adding a disk makes room.

import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { nodeId } from '../../../src/base/core/ids.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { FaultCluster } from '../../support/faults/fault-cluster.ts';
import type { S3Wire, WireReply } from '../../support/faults/s3-wire.ts';
import { followRemedy } from '../../support/remedies.ts';
import { SeededChance } from '../../support/seeded-chance.ts';
import { until, untilValue } from '../../support/until.ts';

const canMount = process.getuid?.() === 0 && process.platform === 'linux';
const DISK_BYTES = 256 << 20;
const OBJECT_BYTES = 2 << 20;
const RECOVERY_LIMIT_MS = 60_000;
const bodies = new Map<string, Buffer>();
let cluster: FaultCluster | undefined;
let wires: readonly S3Wire[] = [];
let written = 0;

beforeAll(async () => {
  if (!canMount) return;
  const shape = { nodes: 3, dataShards: 2, parityShards: 1, transport: 'quic' } as const;
  cluster = await FaultCluster.start({
    ...shape,
    diskBytes: DISK_BYTES,
    sharesDisk: true,
    config: '[reclaim]\ngrace_seconds = 10\n[repair]\ninterval_seconds = 60\n',
    chance: new SeededChance('full-disks'),
  });
  wires = cluster.nodes.map((node) => cluster!.wire(node, 30_000));
  expect((await wires[0]!.send({ method: 'PUT', path: '/disks' })).status).toBe(200);
}, 180_000);

afterAll(() => cluster?.close(), 60_000);

/** Writes a new object through any gateway; it is remembered when it was acknowledged. */
async function put(): Promise<WireReply> {
  const key = `object-${(written += 1)}`;
  const body = randomBytes(OBJECT_BYTES);
  const reply = await wires[written % 3]!.send({ method: 'PUT', path: `/disks/${key}`, body });
  if (reply.status === 200) bodies.set(key, body);
  return reply;
}

async function expectAll(): Promise<void> {
  for (const [key, body] of bodies) {
    const reply = await wires[bodies.size % 3]!.send({ method: 'GET', path: `/disks/${key}` });
    const error = reply.status === 200 ? '' : reply.body.toString();
    expect({ key, error, same: reply.body.equals(body) }).toEqual({ key, error: '', same: true });
  }
}

/** Writes until one is answered as wanted; the answers before it, which a node that has not noticed yet may give. */
async function untilPut(isWanted: (reply: WireReply) => boolean): Promise<WireReply> {
  const deadlineMs = performance.now() + RECOVERY_LIMIT_MS;
  for (;;) {
    const reply = await put();
    if (isWanted(reply)) return reply;
    if (performance.now() > deadlineMs)
      throw new Error(`still ${reply.status} ${JSON.stringify(reply.headers)} ${reply.body.toString()}`);
    await systemClock.sleep(100);
  }
}

/** Fills the disk of node 2 each time, because compaction may still be freeing the deleted objects. */
async function statusWithFullDisk(): Promise<string> {
  await cluster!.fillDisk(2, DISK_BYTES / 32);
  return (await cluster!.predastore('status')).text;
}

const terminal = {
  run: async (command: readonly string[]) => {
    const { isOk, text } = await cluster!.predastore(...command.at(-1)!.trim().split(' ').slice(1));
    return { code: Number(!isOk), stdout: text, stderr: '' };
  },
};

const isWhole = ({ status, headers }: WireReply): boolean =>
  status === 200 && headers['x-spx-degraded-write'] === undefined;
const isFull = ({ status }: WireReply): boolean => status === 507;

const reserveOf = (node: number): string => join(cluster!.dataOf(node).path, 'space-reserve');

(canMount ? test : test.skip)(
  'deleting objects makes room on disks that are full to the last byte, and so does another disk',
  async () => {
    for (let n = 0; n < 36; n += 1) expect(isWhole(await put())).toBe(true);
    const revoked = JSON.parse((await cluster!.predastore('key', 'add', '--json')).text).access_key_id;
    // Node 3 starts on its full disk, and has no space reserve. The others keep running.
    await cluster!.cluster.signal(nodeId(3), 'SIGKILL');
    await cluster!.untilGone(3);
    rmSync(reserveOf(3));
    for (const node of [3, 2, 1]) await cluster!.fillDisk(node, 0);
    await cluster!.bringUp([3]);
    const refused = await untilPut(isFull);
    expect(refused.body.toString()).toContain('<Code>InsufficientStorage</Code>');
    for (const [key, body] of bodies) {
      const read = () => wires[0]!.send({ method: 'GET', path: `/disks/${key}` });
      expect((await untilValue(read, ({ status }) => status === 200)).body.equals(body)).toBe(true);
    }

    expect((await cluster!.predastore('key', 'remove', revoked)).text).toContain('is revoked');

    for (const key of [...bodies.keys()].filter((_, index) => index % 6 > 0)) {
      const remove = () => wires[0]!.send({ method: 'DELETE', path: `/disks/${key}` });
      await untilValue(remove, ({ status }) => status === 204);
      bodies.delete(key);
    }
    await untilPut(isWhole);
    await expectAll();
    await until(() => cluster!.nodes.every((node) => existsSync(reserveOf(node))));

    // One full disk leaves no room for the parity.
    for (const node of cluster!.nodes) await cluster!.emptyDisk(node);
    await untilValue(statusWithFullDisk, (text) => text.includes('Disks of node 2 are full'));
    await untilPut(isFull);
    await expectAll();
    const spareDisk = join(cluster!.cluster.directory, 'spare-disk');
    mkdirSync(spareDisk, { mode: 0o700 });
    // The first disk stays full, and its own finding has the same remedy.
    const report = async () => (await statusWithFullDisk()).replaceAll(/\[disk-nearly-full\]\n.*/g, '');
    await followRemedy(terminal, report, 'For more room, add a disk with', async ({ run }) => {
      await run('predastore disk add', { values: { PATH: spareDisk } });
    });
    await untilPut(isWhole);
    await expectAll();
  },
  240_000,
);
