// A JetStream that has stopped is restarted when its disk works, and never in a loop.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import { systemFiles } from '../../../../src/base/platform/files.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { JetStreamRecovery } from '../../../../src/cluster/nats-server/jetstream-recovery.ts';
import { TestClock } from '../../../support/test-clock.ts';

const DISABLED = 'JetStream not enabled (10076)';
const NOT_RECOVERED = "JetStream stream '$G > KV_s3' could not be recovered";
const store = mkdtempSync(join(tmpdir(), 'jetstream-recovery-'));
afterAll(() => rmSync(store, { recursive: true }));

function start(complaint: string, fault?: string) {
  const clock = new TestClock();
  const state = { fault, restarts: 0, membership: 'staying' };
  const files = {
    unlink: (path) => systemFiles.unlink(path),
    statfs: () => Promise.resolve({ totalBytes: 1e9, availableBytes: state.fault === 'ENOSPC' ? 4096 : 1e8 }),
    open: (path, mode) =>
      state.fault === undefined
        ? systemFiles.open(path, mode)
        : Promise.reject(Object.assign(new Error(state.fault), { code: state.fault })),
  };
  const recovery = new JetStreamRecovery({
    complaints: () => Promise.resolve([complaint]),
    restart: () => Promise.resolve(void (state.restarts += 1)),
    membership: () => state.membership,
    ...{ files, store, clock, logger: silentLogger },
  });
  const restartsAfter = async (looks: number) => {
    for (let look = 0; look < looks; look += 1, clock.skip(10_000)) await recovery.look();
    return state.restarts;
  };
  return { state, restartsAfter };
}

test.each(['ENOSPC', 'EDQUOT', 'EIO', 'EROFS'])('the restart waits until %s has gone', async (fault) => {
  const { state, restartsAfter } = start(DISABLED, fault);
  expect(await restartsAfter(100)).toBe(0);
  state.fault = undefined;
  expect(await restartsAfter(1)).toBe(1);
});

test.each(['evicted', 'leaving'])(
  'a server that is %s and has disabled JetStream is not restarted',
  async (membership) => {
    const { state, restartsAfter } = start(DISABLED);
    state.membership = membership;
    expect(await restartsAfter(3)).toBe(0);
  },
);

test('a leaving member is restarted after a fault of its disk, because its removal may need its vote', async () => {
  const full = start(DISABLED, 'ENOSPC');
  full.state.membership = 'leaving';
  await full.restartsAfter(1);
  full.state.fault = undefined;
  expect(await full.restartsAfter(1)).toBe(1);

  const unseen = start("JetStream stream '$G > KV_s3' write error: bad file");
  unseen.state.membership = 'leaving';
  expect(await unseen.restartsAfter(1)).toBe(1);
});

test('a fault that the probe does not show is retried ever less often', async () => {
  const { restartsAfter } = start("JetStream stream '$G > KV_s3' write error: bad file");
  expect(await restartsAfter(32)).toBe(6);
  expect(await restartsAfter(30)).toBe(7);
});

test.each([
  'JetStream has not established contact with a meta leader',
  "JetStream stream '$G > KV_s3' is not current: stream catching up",
  NOT_RECOVERED,
])('"%s" on a sound disk causes no restart', async (complaint) => {
  expect(await start(complaint).restartsAfter(3)).toBe(0);
});

test('a stream that was not loaded during a fault of the disk gets one restart', async () => {
  const { state, restartsAfter } = start(NOT_RECOVERED, 'EIO');
  await restartsAfter(1);
  state.fault = undefined;
  expect(await restartsAfter(10)).toBe(1);
});
