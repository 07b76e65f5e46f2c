// A node of a cluster whose disk cannot read its view gives that view up only for a complete one.

import { copyFileSync, readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, jest, test } from '@jest/globals';
import { nodeId } from '../../../src/base/core/ids.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { ViewReadableAgain } from '../../../src/metadata/recovery/view-readable-again.ts';
import { VIEW_FILE } from '../../../src/metadata/view/view-file.ts';
import { View } from '../../../src/metadata/view/view.ts';
import { BadSectors, lastTransactionsOf } from '../../support/bad-sectors.ts';
import { keysOf, MetadataPlanes } from '../../support/metadata-planes.ts';
import { startNats } from '../../support/nats-server.ts';
import { someObject } from '../../support/sample-records.ts';
import { until } from '../../support/until.ts';

const KEEP = 20;
const planes = new MetadataPlanes();
let nats;
let one;
let two;
let sectors;
let reason;

async function open(id, directory) {
  const onWaiting = (why) => void (reason = why);
  const rollback = {
    peers: [],
    disks: [],
    isMember: true,
    isOriginal: true,
    startsAlone: () => false,
    onWaiting,
  };
  const opened = await planes.open(nats.urls, id, directory, { streamMessages: KEEP, rollback });
  const node = { v: 1, id: nodeId(id), host: '127.0.0.1', port: id, peerId: `p${id}`, startedAt: 'now' };
  await opened.plane.members.register(node);
  return opened;
}

const put = (key) => one.plane.objects.put({ bucketId: 'b', key }, someObject(), 'any');

beforeEach(async () => {
  nats = await startNats();
  sectors = new BadSectors();
  [one, two] = [await open(1), await open(2)];
  await put('early');
});

afterEach(async () => {
  jest.restoreAllMocks();
  await planes.closeAll();
  await nats.stop();
});

async function truncate() {
  await Promise.all(Array.from({ length: 4 * KEEP }, (_, number) => put(`filler ${number}`)));
  await until(async () => {
    await two.plane.blobs.catchUp();
    await one.plane.truncate();
    return (
      (await one.bus.control.ask('$JS.API.STREAM.INFO.KV_s3', '', 1000).then(JSON.parse)).state.messages <
      2 * KEEP
    );
  });
}

async function stopWithBadSector(node) {
  await node.plane.blobs.catchUp();
  await planes.close(node);
  const path = join(node.directory, VIEW_FILE);
  sectors.fail(path, lastTransactionsOf(path).last.root);
  return { path, ino: statSync(path).ino };
}

const earlyKeysOf = ({ plane }) => keysOf(plane, 'b', { prefix: 'early' });
const filesOf = ({ directory }) => readdirSync(directory).sort();

test('if every node meets the error, each says why it waits, and returns with its own view', async () => {
  await truncate();
  const [{ path, ino }] = [await stopWithBadSector(one), await stopWithBadSector(two)];
  const starts = [open(1, one.directory), open(2, two.directory)].map((start) =>
    start.catch((error) => error),
  );
  await until(() => /the disk cannot read .*waits for a complete one/.test(reason));
  expect(statSync(path).ino).toBe(ino);
  sectors.heal();
  expect(await Promise.all(starts)).toEqual(Array(2).fill(expect.any(ViewReadableAgain)));
  expect(filesOf(one)).toEqual([VIEW_FILE]);
  expect(await earlyKeysOf(await open(1, one.directory))).toEqual(['early']);
});

test.each([
  ['another node', truncate],
  ['a stream that has every record', () => planes.close(two)],
])('if the error lasts, %s replaces the view', async (_, prepare) => {
  await prepare();
  await stopWithBadSector(one);
  one = await open(1, one.directory);
  expect(await earlyKeysOf(one)).toEqual(['early']);
  expect(filesOf(one)).toEqual([expect.stringMatching(/^damaged-/), VIEW_FILE]);
});

test.each([
  ['this release', () => stopWithBadSector(one)],
  [
    'release 0.8.0',
    async () => {
      await one.plane.blobs.catchUp();
      await planes.close(one);
      copyFileSync(join(one.directory, VIEW_FILE), join(one.directory, `damaged-1-${VIEW_FILE}`));
    },
  ],
])('a view that %s has replaced never returns', async (_, leaveOldView) => {
  await leaveOldView();
  await planes.close(await open(1, one.directory));
  sectors.heal();
  rmSync(join(one.directory, VIEW_FILE));
  const view = await View.open({ directory: one.directory, clock: systemClock, logger: silentLogger });
  await view.close();
  expect([view.position.applied, filesOf(one)]).toEqual([0, [expect.stringMatching(/^damaged-/), VIEW_FILE]]);
});

test('a node without a view says that it waits for that of another node', async () => {
  await truncate();
  await Promise.all([planes.close(one), planes.close(two)]);
  const start = open(3);
  await until(() => /view is not complete.*from another node/.test(reason));
  await open(1, one.directory);
  expect(await earlyKeysOf(await start)).toEqual(['early']);
});
