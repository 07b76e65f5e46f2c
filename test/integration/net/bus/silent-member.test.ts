// The users of queue groups are served although a member is subscribed and answers nothing.

import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from '@jest/globals';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import { RemoteAccessKeys, serveAccessKeys } from '../../../../src/cluster/access-key-records.ts';
import { EventLog } from '../../../../src/features/events/event-log.ts';
import { answerLoginChecks, askNodes } from '../../../../src/net/bus/logins/login-checks.ts';
import { EventRelay } from '../../../../src/net/bus/shared/event-relay.ts';
import { RelayChoice } from '../../../../src/net/bus/shared/relay-choice.ts';
import { BusFixture } from '../../../support/bus-fixture.ts';
import { startNats } from '../../../support/nats-server.ts';
import { until } from '../../../support/until.ts';

let ownNats, sharedNats, own, shared;
let published = 0;

beforeAll(async () => {
  [ownNats, sharedNats] = await Promise.all([startNats(), startNats()]);
});
afterAll(() => Promise.all([ownNats.stop(), sharedNats.stop()]));
beforeEach(() => {
  [own, shared] = [new BusFixture(ownNats.urls), new BusFixture(sharedNats.urls)];
});
afterEach(() => Promise.all([own.close(), shared.close()]));

/** While `isFrozen` is set, the node keeps its subscriptions and handles no message. */
async function nodeThat(serve) {
  const { control } = await own.bus('node');
  const node = { isFrozen: false, messagesToIgnore: 0 };
  const isSilent = () => (node.messagesToIgnore -= 1) >= 0 || node.isFrozen;
  const subscribe = (subject, { queue, onMessage }) =>
    control.subscribe(subject, { queue, onMessage: (msg) => (isSilent() ? undefined : onMessage(msg)) });
  await serve({ subscribe, publish: control.publish.bind(control) });
  await control.nats.flush();
  return node;
}

/**
 * The first request reaches a frozen node, and the next one a node that answers. NATS picks the member at
 * random, so one subscription plays both.
 */
async function askPastFrozenNode(serve, ask) {
  const node = await nodeThat(serve);
  node.messagesToIgnore = 1;
  const answer = await ask(await own.bus('caller'));
  expect(node.messagesToIgnore).toBeLessThan(0);
  return answer;
}

test("a gateway's key lookup is answered", async () => {
  const keys = { get: () => undefined, current: async () => undefined };
  const reader = { read: () => Promise.reject(new Error('no node answered')) };
  const found = await askPastFrozenNode(
    (connection) => serveAccessKeys(connection, keys),
    ({ control }) => new RemoteAccessKeys(control, reader, systemClock).find('unknown'),
  );
  expect(found).toBeUndefined();
});

test("a tenant's login is checked", async () => {
  const verdicts = await askPastFrozenNode(
    (connection) => answerLoginChecks(connection, async () => [{ refusal: 'unknown' }], silentLogger),
    (bus) => askNodes(bus, [{ user: 'user', password: 'password' }]),
  );
  expect(verdicts).toEqual([{ refusal: 'unknown' }]);
});

const relay = () =>
  nodeThat(async (connection) => new EventRelay(connection, (await shared.bus('relay')).control, noMetrics));

/** `publish` sends 30 events, and resolves with their ids when all have arrived on the shared system. */
async function publisher() {
  const { control } = await own.bus('publisher');
  const log = new EventLog(control, { relays: new RelayChoice(control, systemClock) });
  const subscriber = await shared.plain();
  const received = [];
  subscriber.subscribe('s3.events.>', { callback: (_error, msg) => received.push(msg.json().id) });
  await subscriber.flush();
  const publish = async () => {
    const ids = Array.from({ length: 30 }, () => `event-${(published += 1)}`);
    for (const id of ids)
      await log.publish({ subject: 's3.events.photos.created', messageId: id, document: { id } });
    await until(async () => ids.every((id) => received.includes(id)));
    return ids;
  };
  return { publish, received };
}

test('no event is lost, whichever relay freezes', async () => {
  const relays = [await relay(), await relay()];
  const { publish, received } = await publisher();
  expect(await publish()).toEqual([...new Set(received)]);
  for (const frozen of relays) {
    for (const node of relays) node.isFrozen = node === frozen;
    await publish();
  }
}, 120_000);

test('no event is lost while a single relay of many answers', async () => {
  const { control } = await shared.bus('frozen relays');
  const frozen = await nodeThat((connection) =>
    Array.from({ length: 500 }, () => new EventRelay(connection, control, noMetrics)),
  );
  frozen.isFrozen = true;
  await relay();
  const { publish, received } = await publisher();
  expect(await publish()).toEqual([...new Set(received)]);
}, 120_000);

test('a relay of an earlier release, which knows only the queue group, receives every event', async () => {
  const { control } = await shared.bus('earlier relay');
  const onMessage = ({ subject, data }) => control.publish(subject, data);
  await nodeThat(({ subscribe }) => subscribe('s3.events.>', { queue: 'predastore-event-relay', onMessage }));
  const { publish, received } = await publisher();
  expect(await publish()).toEqual(received);
});
