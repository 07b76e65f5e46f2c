// The users of queue groups are served although a member is subscribed and answers nothing.

import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import { RemoteAccessKeys, serveAccessKeys } from '../../../../src/cluster/access-key-records.ts';
import { EventLog } from '../../../../src/features/events/event-log.ts';
import { answerLoginChecks, askNodes } from '../../../../src/net/bus/logins/login-checks.ts';
import { PeerEndpoint, plainText } from '../../../../src/net/bus/peer-endpoint.ts';
import { EventRelay } from '../../../../src/net/bus/shared/event-relay.ts';
import { RelayChoice } from '../../../../src/net/bus/shared/relay-choice.ts';
import { BusFixture } from '../../../support/bus-fixture.ts';
import { startNats } from '../../../support/nats-server.ts';
import { TestClock } from '../../../support/test-clock.ts';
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

/** So many members of the queue group are frozen that repeating the request would not find the other one. */
async function askPastFrozenNodes(serve, ask) {
  const frozen = await nodeThat((connection) => Array.from({ length: 500 }, () => serve(connection)));
  frozen.isFrozen = true;
  await nodeThat(serve);
  return ask(await own.bus('caller'));
}

const NO_KEYS = { get: () => undefined, current: async () => undefined };
const NO_STREAM = { read: () => Promise.reject(new Error('no node answered')) };
const lookUp = ({ control }) => new RemoteAccessKeys(control, NO_STREAM, systemClock).find('PDSKUNKNOWN');

test("a gateway's key lookup is answered", async () => {
  expect(await askPastFrozenNodes((node) => serveAccessKeys(node, NO_KEYS), lookUp)).toBeUndefined();
});

test('a node that cannot look up a key leaves a request for all nodes to the others', async () => {
  const fenced = { ...NO_KEYS, current: () => Promise.reject(new Error('fenced')) };
  await nodeThat(({ subscribe }) => {
    // It stays out of the queue group, in which its failure is an answer.
    const outsideQueue = (subject, options) => options.queue ?? subscribe(subject, options);
    serveAccessKeys({ subscribe: outsideQueue }, fenced);
  });
  const slow = { ...NO_KEYS, current: () => systemClock.sleep(30) };
  expect(await askPastFrozenNodes((node) => serveAccessKeys(node, slow), lookUp)).toBeUndefined();
});

test("a tenant's login is checked", async () => {
  const verdicts = await askPastFrozenNodes(
    (connection) => answerLoginChecks(connection, async () => [{ refusal: 'unknown' }], silentLogger),
    (bus) => askNodes(bus, [{ user: 'user', password: 'password' }]),
  );
  expect(verdicts).toEqual([{ refusal: 'unknown' }]);
});

describe('any endpoint with a queue group', () => {
  const declared = { subject: 'echo', request: plainText, reply: plainText, timeoutMs: 20_000 };
  const ECHO = new PeerEndpoint(declared);
  const ask = ({ control }) => ECHO.askQueue(control, systemClock, 'text');

  test('is answered while a single member runs', async () => {
    expect(await askPastFrozenNodes((node) => ECHO.serveInQueue(node, (text) => text), ask)).toBe('text');
  });

  test('sends one request to one member if that answers in time', async () => {
    let handled = 0;
    const count = () => String((handled += 1));
    await Promise.all([1, 2, 3].map(() => nodeThat((node) => ECHO.serveInQueue(node, count))));
    const { control } = await own.bus('caller');
    const sent = control.nats.stats().outMsgs;
    expect(await ECHO.askQueue(control, new TestClock({ startMs: 0 }), 'text')).toBe('1');
    expect([control.nats.stats().outMsgs - sent, handled]).toEqual([1, 1]);
  });

  test('repeats the request for nodes of earlier releases, which know only the queue group', async () => {
    const onMessage = (message) => message.respond('earlier');
    const node = await nodeThat(({ subscribe }) => subscribe('echo', { queue: 'predastore', onMessage }));
    node.messagesToIgnore = 2;
    expect(await ask(await own.bus('caller'))).toBe('earlier');
  });

  test('answers a node of an earlier release, and leaves both subjects when it stops', async () => {
    const { control } = await own.bus('node');
    const subscription = ECHO.serveInQueue(control, (text) => text);
    expect(String(await control.ask('echo', 'text', 20_000))).toBe('text');
    subscription.unsubscribe();
    for (const subject of ['echo', 'echo.all'])
      await expect(control.ask(subject, 'text', 20_000)).rejects.toThrow(/no responders/i);
  });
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
