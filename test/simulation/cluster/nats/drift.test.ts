// Gives the same histories to the simulated nats-server and to the real one, through the client code of the
// product, and compares what they answer. What differs between two real runs, such as times, is left out.

import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { createInbox, type Msg } from '@nats-io/transport-node';
import { systemClock as clock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { connectBus, type BusConnection } from '../../../../src/net/bus/connection.ts';
import { accountOf, LeaderProof } from '../../../../src/net/bus/jetstream/leader-proof.ts';
import { ServerAdmin } from '../../../../src/net/bus/jetstream/server-admin.ts';
import {
  StreamAdmin,
  type StreamSettings,
  type StreamState,
} from '../../../../src/net/bus/jetstream/stream-admin.ts';
import { StreamClient, type OutgoingMessage } from '../../../../src/net/bus/jetstream/stream-client.ts';
import { countBySubject, deleteMessage } from '../../../../src/net/bus/jetstream/stream-messages.ts';
import { StreamSession } from '../../../../src/net/bus/jetstream/stream-session.ts';
import {
  restoreStreamSnapshot,
  takeStreamSnapshot,
} from '../../../../src/net/bus/jetstream/stream-snapshot.ts';
import { WorkQueue } from '../../../../src/net/bus/jetstream/work-queue.ts';
import { startNats, SYSTEM_USER } from '../../../support/nats-server.ts';
import { until, untilValue } from '../../../support/until.ts';
import { NatsBench } from './bench.ts';

const TIMEOUT_MS = 10_000;
const NO_RESPONDERS = /no responders/i;

/** A client of one system, and the answers that it has noted. */
class Script {
  readonly notes: unknown[] = [];
  readonly connection: BusConnection;
  readonly system: BusConnection;
  readonly admin: StreamAdmin;
  readonly replicas: number;

  constructor(connection: BusConnection, system: BusConnection, admin: StreamAdmin, replicas: number) {
    this.connection = connection;
    this.system = system;
    this.admin = admin;
    this.replicas = replicas;
  }

  async note(what: string, answer: unknown): Promise<void> {
    const value = await Promise.resolve(answer).catch((error) => ({ fails: error.message }));
    const stable = (key: string, part) => {
      if (key === 'storedMs' || key === 'created') return typeof part;
      return part?.type === 'Buffer' ? Buffer.from(part.data).toString() : part;
    };
    this.notes.push(JSON.parse(JSON.stringify({ [what]: value ?? null }, stable)));
  }

  async create(name: string, settings: Partial<StreamSettings> = {}): Promise<StreamClient> {
    await this.admin.ensure({
      ...{ name, subjects: [`${name}.>`], replicas: this.replicas, purpose: 'key-value', history: 2 },
      ...{ messageBytesMax: 1000, duplicateWindowMs: 30_000, consumersMax: 16, bytesMax: -1, ...settings },
    });
    return new StreamClient(this.connection, name);
  }

  async append(subject: string, text: string, options: Partial<OutgoingMessage> = {}): Promise<void> {
    const client = new StreamClient(this.connection, subject.split('.')[0]!);
    const message = { subject, payload: Buffer.from(text), ...options };
    // A server may learn of the leader's subscription only after the reply that created the stream.
    const outcome = await untilValue(
      () => client.append(message, TIMEOUT_MS).catch((error) => ({ fails: error.message })),
      ({ reason = '' }) => !NO_RESPONDERS.test(reason),
    );
    await this.note(`append to ${subject}`, outcome);
  }

  /** Waits until `holds` and all replicas follow. The servers are chosen at random, so they are only counted. */
  async state(stream: string, holds = (_state: StreamState): boolean => true): Promise<StreamState> {
    const state = await untilValue(
      async () => (await this.admin.state(stream))!,
      (seen) =>
        seen.servers.length === seen.replicas.configured &&
        seen.current.length === seen.servers.length - 1 &&
        holds(seen),
    );
    const { leader: _leader, group, servers, current: _current, ...others } = state;
    await this.note(`state of ${stream}`, {
      ...others,
      servers: servers.length,
      hasGroup: group !== undefined,
    });
    return state;
  }

  /** Notes the messages and statuses that one pull gets, up to the status that ends it. */
  async pull(consumer: string, request: object): Promise<void> {
    // The subscription of a new consumer, too, reaches the other servers a moment later.
    const lines = await untilValue(
      () => this.#pullOnce(consumer, request),
      ([first]) => !first!.startsWith('503'),
    );
    await this.note('pull', [...new Set(lines)]);
  }

  /** A server drops pulls without an answer until it learns that the consumer's subscription has ended. */
  async pullFromDeleted(consumer: string): Promise<void> {
    const ask = () => this.connection.ask(`$JS.API.CONSUMER.MSG.NEXT.${consumer}`, '{"batch":1}', 1_000);
    const answer = await untilValue(
      () => ask().then(String, (error) => error.message),
      (text) => NO_RESPONDERS.test(text),
    );
    await this.note('pull from a deleted consumer', answer);
  }

  async #pullOnce(consumer: string, request: object): Promise<string[]> {
    const reply = createInbox();
    const received: Msg[] = [];
    this.connection.subscribe(reply, { onMessage: (message) => received.push(message) });
    this.connection.nats.publish(`$JS.API.CONSUMER.MSG.NEXT.${consumer}`, JSON.stringify(request), { reply });
    await until(() => received.some(({ headers }) => (headers?.code ?? 0) > 100));
    return received.map(({ subject, headers }) =>
      headers?.code
        ? [
            headers.code,
            headers.description,
            headers.get('Nats-Pending-Messages'),
            headers.get('Nats-Last-Consumer'),
          ].join(' ')
        : subject,
    );
  }
}

const HISTORIES: Record<string, (script: Script) => Promise<void>> = {
  'conditions, message ids and batches': async (script) => {
    const client = await script.create('A');
    await script.state('A');
    await script.append('A.x', 'one', { expectedSequence: 0, messageId: 'first' });
    await script.append('A.x', 'one', { expectedSequence: 0, messageId: 'first' });
    await script.append('A.x', 'two', { expectedSequence: 0 });
    await script.append('A.y', 'two', { expectedSequence: 1, expectedSubject: 'A.x' });
    await script.append('A.y', 'three', { expectedStreamSequence: 1, messageId: 'early' });
    await script.append('A.y', '', { expectedStreamSequence: 2, messageId: 'early', tombstone: true });
    await script.append('A.y', 'x'.repeat(1001));
    for (const [batchId, subject, expectedSequence] of [
      ['b1', 'A.x', 9],
      ['b2', 'A.z', 0],
      ['b3', 'A.x', 1],
    ] as const) {
      const payload = Buffer.from(batchId);
      const messages = [
        { subject: 'A.z', payload, beginsPair: true as const },
        { subject, payload, expectedSequence },
      ];
      await script.note(batchId, client.appendBatch({ batchId, messageId: batchId, messages }, TIMEOUT_MS));
    }
    for (const subject of ['A.x', 'A.y', 'A.z', 'A.none', 'A.>']) {
      await script.note(`last of ${subject}`, client.last(subject, TIMEOUT_MS));
      await script.note(`next of ${subject}`, client.next(subject, 2, TIMEOUT_MS));
    }
    await script.state('A');
  },

  'history, purges and deletions': async (script) => {
    const { admin } = script;
    const client = await script.create('B', { startSequence: 10 });
    await script.state('B');
    for (const key of 'xyxyxzz') await script.append(`B.${key}`, key);
    await script.note('counts', countBySubject(admin, 'B', 'B.>'));
    await script.note('thin', client.thin('B.x', TIMEOUT_MS));
    await admin.forget('B', 'B.y', 11);
    for (const sequence of [15, 15, 99]) await script.note('delete', deleteMessage(admin, 'B', sequence));
    await script.state('B');
    await admin.liftSubjectLimit('B');
    await admin.recordCompleteFrom('B', 17);
    await admin.recordClusterVersion('B', 2);
    for (const key of 'xxx') await script.append(`B.${key}`, key);
    for (const sequence of [14, 19]) {
      await admin.truncate('B', sequence);
      await script.state('B');
    }
    await admin.remove('B');
    await until(async () => (await admin.state('B')) === undefined);
    await script.note('read of a deleted stream', client.last('B.x', TIMEOUT_MS));
  },

  limits: async (script) => {
    await script.create('C', { history: 1, messagesMax: 2 });
    for (const key of 'xyzx') await script.append(`C.${key}`, key);
    await script.create('D', { purpose: 'log', bytesMax: 300, messageBytesMax: 200 });
    await script.create('E', { purpose: 'log', bytesMax: 300, messageBytesMax: 200, whenFull: 'forget' });
    for (const stream of 'DDDEEE') await script.append(`${stream}.x`, 'x'.repeat(100));
    await script.create('F', { purpose: 'log', bytesMax: 16e9, ageMaxMs: 200, duplicateWindowMs: 100 });
    await script.append('F.x', 'expires');
    for (const stream of 'CDE') await script.state(stream);
    await script.state('F', ({ messages }) => messages === 0);
    await script.note('overlap', script.create('G', { subjects: ['F.x'] }));
  },

  'ephemeral consumers': async (script) => {
    const { connection, admin } = script;
    await script.create('H');
    for (const key of 'xyxx')
      await script.append(`H.${key}`, key, { messageId: `${script.notes.length}`, note: key });
    // The consumer may read any replica.
    await script.state('H');
    const options = { connection, admin, clock, stream: 'H', subjects: ['H.>'], startSequence: 1 };
    const session = await StreamSession.open({ ...options, filter: 'H.x', consumer: 'session' });
    for (let last = 0; last < 5;) {
      const { subject, sequence, note, messageId } = (await session.next(1))[0]!;
      await script.note('delivery', { subject, sequence, note, messageId });
      last = sequence;
      // An earlier append would supersede message 3, which the consumer may or may not have sent by then.
      if (last === 4) await script.append('H.x', 'later');
    }
    await session.close();
    await admin.manager.consumers.add('H', {
      name: 'raw',
      ack_policy: 'none',
      num_replicas: 1,
      inactive_threshold: 60e9,
    });
    await script.pull('H.raw', { batch: 1, max_bytes: 10_000 });
    await script.pull('H.raw', { batch: 5, max_bytes: 10 });
    // The pull lasts long enough for a heartbeat even if the server is stalled for a while.
    await script.pull('H.raw', { batch: 5, expires: 3e9, idle_heartbeat: 200e6 });
    await script.note('deletion', admin.manager.consumers.delete('H', 'raw'));
    await script.note('second deletion', admin.manager.consumers.delete('H', 'raw'));
    await script.pullFromDeleted('H.raw');
  },

  'a work queue, and its snapshot': async (script) => {
    const { connection, admin } = script;
    await script.create('I', { purpose: 'work-queue' });
    for (const text of ['one', 'two']) await script.append('I.x', text);
    await script.append('I.y', 'other');
    const queue = new WorkQueue({ connection, admin, clock, stream: 'I', subject: 'I.x', name: 'worker' });
    const take = async (limitMs = TIMEOUT_MS) => {
      const item = await queue.next(limitMs);
      await script.note('item', item && [Buffer.from(item.payload), item.redeliveries]);
      return item!;
    };
    // A new consumer of a replicated stream may not answer its first request.
    let first;
    await until(async () => (first = await take()) !== undefined);
    (await take()).done();
    first.alive();
    await take(100);
    first.later(50);
    (await take()).done();
    await script.state('I', ({ messages }) => messages === 1);
    const chunks: Uint8Array[] = [];
    const head = await takeStreamSnapshot({ connection, clock }, 'I', async (chunk) =>
      chunks.push(chunk.slice()),
    );
    await admin.remove('I');
    await restoreStreamSnapshot(
      connection,
      'I',
      head,
      (async function* () {
        yield* chunks;
      })(),
    );
    await script.state('I');
  },

  'core NATS and reports': async (script) => {
    const { connection, system } = script;
    let answers = 0;
    const onMessage = (message: Msg) => message.respond(`${(answers += 1)}`);
    for (const filter of ['core.*', 'core.>']) connection.subscribe(filter, { queue: 'group', onMessage });
    for (const subject of ['core.a', 'core.a.b', 'core'])
      await script.note(subject, connection.ask(subject, '', TIMEOUT_MS));
    await script.note('account', accountOf(connection));
    await script.note(
      'limit',
      script.admin.accountStorage(script.replicas).then(({ limitBytes }) => `${limitBytes}`),
    );
    await script.note(
      'complaints',
      untilValue(
        () => new ServerAdmin(system).complaints('n1'),
        ({ length }) => length === 0,
      ),
    );
  },
};

/** The real server refuses a change until it has finished the previous one, which its reports do not show. */
const insist = (change: () => Promise<unknown>) => until(() => change().then(() => true));

/** It removes a server, so it runs last. */
async function changeMembers(script: Script): Promise<void> {
  const { admin, connection, system } = script;
  const servers = new ServerAdmin(system);
  const client = await script.create('M', { replicas: 2 });
  await script.append('M.x', 'stays');
  const before = await script.state('M');
  const follower = before.current[0]!;
  // The former leader can win the election again.
  await until(async () => {
    if ((await admin.state('M'))!.leader === follower) return true;
    const request = JSON.stringify({ placement: { preferred: follower } });
    await connection.ask('$JS.API.STREAM.LEADER.STEPDOWN.M', request, TIMEOUT_MS);
    return false;
  });
  await script.state('M', ({ leader }) => leader === follower);
  const proof = new LeaderProof(system, '$G', clock);
  await script.note(
    'proof',
    (await untilValue(() => proof.ask(before.group!), Boolean))!.leader === follower,
  );
  await insist(() => admin.resize('M', 3, { dropsPlacement: true }));
  await script.state('M', ({ replicas }) => replicas.configured === 3);
  await insist(() => admin.shrink('M', 2));
  const shrunk = await script.state('M', ({ replicas }) => replicas.configured === 2);
  const leaving = shrunk.servers.find((name) => name !== 'n1')!;
  await insist(() => servers.moveStreamOff(leaving, '$G', 'M'));
  await script.state('M', (state) => !state.servers.includes(leaving));
  await until(async () => {
    const standing = (await servers.standings())(leaving);
    if (standing === 'leader') await servers.stepDown();
    return standing === 'following';
  });
  await script.note('runs JetStream', servers.runsJetStream(leaving));
  await insist(() => servers.remove(leaving));
  await until(async () => !(await servers.runsJetStream(leaving)));
  await script.note('standing', (await servers.standings())(leaving));
  await script.note('complaints', servers.complaints(leaving));
  const secondRemoval = await untilValue(
    () => servers.remove(leaving).then(String, (error) => error.message),
    (text) => !text.includes('in progress'),
  );
  await script.note('second removal', secondRemoval);
  await script.note('last', client.last('M.x', TIMEOUT_MS));
}

describe.each([1, 3] as const)('with %i servers, the model answers as nats-server does', (servers) => {
  const stops: (() => Promise<void>)[] = [];
  const systems: (() => Script)[] = [];

  beforeAll(async () => {
    const bench = new NatsBench(servers, servers);
    await bench.run(20_000);
    for (const start of [() => startNats({ servers }), () => bench.bridge()]) {
      const nats = await start();
      stops.push(() => nats.stop());
      const options = {
        servers: nats.urls.slice(0, 1),
        name: 'drift',
        clock,
        random: systemRandom,
        logger: silentLogger,
      };
      const bus = await connectBus(options);
      const system = await connectBus({
        ...options,
        auth: { kind: 'password', user: SYSTEM_USER, password: SYSTEM_USER },
      });
      stops.push(
        () => bus.close(),
        () => system.close(),
      );
      const admin = await StreamAdmin.open(bus.control, clock);
      systems.push(() => new Script(bus.control, system.control, admin, servers));
    }
  }, 60_000);

  afterAll(async () => {
    for (const stop of stops.reverse()) await stop();
  });

  const histories = {
    ...HISTORIES,
    ...(servers > 1 && { 'changes of replicas and servers': changeMembers }),
  };
  test.each(Object.entries(histories))(
    '%s',
    async (_name, history) => {
      const [real, model] = systems.map((newScript) => newScript());
      await Promise.all([history(real!), history(model!)]);
      expect(model!.notes).toEqual(real!.notes);
    },
    180_000,
  );
});
