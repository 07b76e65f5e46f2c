// The step to three metadata members can be cancelled.

import { existsSync, readFileSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { layoutCopyFile } from '../../../src/cluster/layout/layout-copy.ts';
import { cancelForming } from '../../../src/cluster/members/cancel-forming.ts';
import { nodeId } from '../../../src/base/core/ids.ts';
import { dataDirectoryOf } from '../../../src/storage/data-directory/data-directory.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { MetadataPlanes } from '../../support/metadata-planes.ts';
import { startNats } from '../../support/nats-server.ts';

const { record } = JSON.parse(readFileSync('test/golden/metadata-members/cluster.json', 'utf8'));
record.metadata.change = { ...record.metadata.change, adding: [2, 3], removing: [], forming: true };

const planes = new MetadataPlanes();
let nats, directory, opened;

beforeEach(async () => {
  nats = await startNats({ syncs: false });
  directory = dataDirectoryOf(await planes.directory(), nodeId(1));
  await mkdir(join(directory.nats, 'store/jetstream/$G/streams/KV_s3'), { recursive: true });
  await writeFile(directory.restoreMarker, '');
  opened = await planes.open(nats.urls, 1, directory.view);
});

afterEach(async () => {
  await planes.closeAll();
  await nats.stop();
});

async function cancel() {
  (await opened.plane.snapshot()).close();
  await planes.close(opened);
  return cancelForming(record, directory, systemClock);
}

const files = () => [layoutCopyFile(directory), directory.restoreMarker].map((path) => existsSync(path));

test('a cluster goes back to one member', async () => {
  expect(await cancel()).toEqual([2, 3]);
  expect(files()).toEqual([true, false]);
});
