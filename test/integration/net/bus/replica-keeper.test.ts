import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { connectBus, type Bus } from '../../../../src/net/bus/connection.ts';
import { reconcileReplicas } from '../../../../src/net/bus/jetstream/replica-reconciler.ts';
import { StreamAdmin } from '../../../../src/net/bus/jetstream/stream-admin.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { busOptions } from '../../../support/bus-fixture.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { startNats, type TestNats } from '../../../support/nats-server.ts';
import { until } from '../../../support/until.ts';

let nats: TestNats;
let bus: Bus;
let admin: StreamAdmin;
const settings = (name: string, replicas: number) => ({
  ...{ purpose: 'key-value', history: 1, duplicateWindowMs: 30_000, consumersMax: 16 },
  ...{ messageBytesMax: 4096, bytesMax: 1 << 20, replicas },
  name,
  subjects: [`${name}.>`],
});

beforeAll(async () => {
  nats = await startNats({ servers: 3 });
  bus = await connectBus(busOptions(nats.urls, 'replica test'));
  admin = await StreamAdmin.open(bus.control);
});
afterAll(async () => {
  await bus.close();
  await nats.stop();
});

test('a stream with too few replicas is used, gains one, and keeps its identity and messages', async () => {
  const { created } = await admin.ensure(settings('growing', 2));
  await bus.control.ask('growing.key', 'value', 5_000);
  await admin.ensure(settings('growing', 3));
  const stopping = new AbortController();
  const options = { admin, streams: ['growing', 'absent'], plan: { replicas: 3 }, ownsPlacement: true };
  const running = reconcileReplicas(
    { ...options, clock: new TestClock({ speed: 10 }), logger: silentLogger },
    stopping.signal,
  );
  await until(async () => (await admin.state('growing'))?.replicas.following === 3);
  stopping.abort();
  await running;
  await admin.resize('growing', 2, { dropsPlacement: true });
  expect(await admin.state('growing')).toMatchObject({ created, messages: 1, replicas: { configured: 3 } });
}, 90_000);

test('a stream that should have five replicas begins with three where only three servers run', async () => {
  expect((await admin.ensure(settings('wide', 5))).replicas.configured).toBe(3);
});

test('a stream that is created on first use gets the replicas that the cluster has gained meanwhile', async () => {
  await admin.ensure(settings('model', 3));
  const late = await admin.ensureLike({ ...settings('late', 1), replicasLike: 'model' });
  expect(late.replicas.configured).toBe(3);
});

test('a stream is not created while the replicas of its model are unknown, but an existing one opens', async () => {
  const early = { ...settings('early', 3), replicasLike: 'missing' };
  await expect(admin.ensureLike(early)).rejects.toMatchObject({ code: 'metadata-unavailable' });
  await admin.ensure(early);
  expect((await admin.ensureLike(early)).replicas.configured).toBe(3);
});

test('a replica that has never answered a new leader does not count as following', async () => {
  const { leader } = await admin.ensure(settings('elected', 3));
  await bus.control.ask('elected.key', 'value', 5_000);
  const frozen = nats.servers.find(({ name }) => name === leader)!;
  const urls = nats.urls.filter((url) => url !== frozen.url);
  const other = await connectBus(busOptions(urls, 'observer'));
  frozen.pause();
  try {
    const observer = await StreamAdmin.open(other.control);
    await until(async () => {
      const state = await observer.look('elected');
      if (typeof state === 'string' || state.leader === leader) return false;
      return state.replicas.following === 2 && state.behind.includes(leader);
    }, 30_000);
  } finally {
    frozen.resume();
    await other.close();
  }
});
