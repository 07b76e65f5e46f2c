// What a starting node does with the answers of its peers. Over a real nats-server.

import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { StreamAdmin } from '../../../src/net/bus/jetstream/stream-admin.ts';
import { PredastoreError } from '../../../src/base/core/errors.ts';
import { nodeId } from '../../../src/base/core/ids.ts';
import { answerPeers } from '../../../src/metadata/recovery/peer-views.ts';
import { RECONNECT_WAIT_MS, RollbackCheck } from '../../../src/metadata/recovery/rollback-check.ts';
import { METADATA_STREAM } from '../../../src/metadata/subjects.ts';
import { View } from '../../../src/metadata/view/view.ts';
import { silentLogger as logger } from '../../../src/base/platform/log.ts';
import { systemRandom as random } from '../../../src/base/platform/random.ts';
import { TestClock } from '../../support/test-clock.ts';
import { MetadataPlanes } from '../../support/metadata-planes.ts';
import { startNats } from '../../support/nats-server.ts';

const planes = new MetadataPlanes();
const clock = new TestClock({ startMs: 1_000_000, hasRealTimers: true });
let nats, view;

beforeEach(async () => {
  nats = await startNats({ syncs: false });
  view = await View.open({ directory: await planes.directory(), clock, logger });
});

afterEach(async () => {
  await view.close();
  await planes.closeAll();
  await nats.stop();
});

test.each([
  ['a machine that joined after the backup', { isAwaited: false, isAlone: false }],
  ['a known peer, after start-alone', { isAwaited: true, isAlone: true }],
])('the objection of %s lasts until it answers otherwise', async (_name, { isAwaited, isAlone }) => {
  const connection = (await planes.open(nats.urls, 1)).bus.control;
  const admin = await StreamAdmin.open(connection);
  const { created: stream } = (await admin.state(METADATA_STREAM))!;
  const plan = {
    peers: [{ id: nodeId(2), isMember: false, isAwaited }],
    disks: [],
    isMember: true,
    isOriginal: false,
    startsAlone: async () => isAlone,
    onWaiting: () => undefined,
  };
  const log = { last: async () => undefined, commit: async () => ({ kind: 'committed' }) };
  const check = new RollbackCheck({ plan, connection, admin, log, view, replicas: 1, clock, random, logger });
  const look = async () => {
    clock.skip(RECONNECT_WAIT_MS);
    return [await check.look({ isCurrent: false }), check.state];
  };
  const answer = (applied: number) =>
    answerPeers(connection, nodeId(2), () => ({ stream, applied, holdsShards: true, isDamaged: false }));

  const ahead = answer(1000);
  await look();
  expect(await look()).toEqual([false, 'behind']);
  ahead.unsubscribe();
  expect(await look()).toEqual([false, 'behind']);
  answer(0);
  expect(await look()).toEqual([true, 'serving']);
});

test.each([
  ['a backup waits for its peers', false, 'waiting for node 2'],
  ['the original does not wait', true, 'serving'],
])('during the step to three members, %s', async (_name, isOriginal, expected) => {
  const earlier = await planes.open(nats.urls, 1);
  await planes.close(earlier);
  const rollback = {
    peers: [{ id: nodeId(2), isMember: true, isAwaited: true }],
    disks: [],
    isMember: true,
    isOriginal,
    startsAlone: async () => false,
    onWaiting: (reason) => {
      throw new PredastoreError('invalid-config', reason);
    },
  };
  const outcome = await planes.open(nats.urls, 1, earlier.directory, { isForming: true, rollback }).then(
    () => 'serving',
    (error) => `${error.message} ${error.cause?.message}`,
  );
  expect(outcome).toContain(expected);
});
