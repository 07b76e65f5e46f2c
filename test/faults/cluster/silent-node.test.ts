// One node of three stops answering without closing its sockets, under callers of every kind. No call fails,
// no event is lost, and no write is applied twice. The test prints how long each caller had to wait.
//
// `make test-faults` runs every case, and `make test-all` one. SILENCE_SECONDS changes the length.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { PutObjectCommand } from '@aws-sdk/client-s3';
import { jetstreamManager } from '@nats-io/jetstream';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { nodeId } from '../../../src/base/core/ids.ts';
import { nodeBusOf, PORTS, sdkClientOf, TEST_CREDENTIALS, TEST_REGION } from '../../support/cluster.ts';
import { Callers, callThroughSilence, WEBHOOK } from '../../support/faults/callers/callers.ts';
import { FaultCluster } from '../../support/faults/fault-cluster.ts';
import { beginFault } from '../../support/faults/nemesis.ts';
import { startNats } from '../../support/nats-server.ts';
import { SeededChance } from '../../support/seeded-chance.ts';
import { until, untilValue } from '../../support/until.ts';
import { WebhookReceiver } from '../../support/webhook-receiver.ts';

const isLong = Number(process.env['FAULTS_SECONDS'] ?? 0) > 0;
const lastsMs = 1000 * Number(process.env['SILENCE_SECONDS'] ?? 12);
const WAIT_MS = 180_000;
const FAULTS = {
  freezes: 'pause-machine',
  'has a frozen s3d': 'pause-s3d',
  'loses its link': 'isolate-silent',
  'is cut off from the other nodes': 'isolate-from-nodes',
  'reaches only the shared system': 'isolate-except-shared',
};
const CASES = isLong
  ? ['a follower', 'the leader'].flatMap((role) => Object.keys(FAULTS).map((what) => [role, what]))
  : [['a follower', 'freezes']];

let shared, receiver, cluster, callers, clients;

beforeEach(async () => {
  [shared, receiver, clients] = [await startNats(), await new WebhookReceiver().start(), []];
  cluster = await FaultCluster.start({
    ...{ nodes: 3, dataShards: 2, parityShards: 1, transport: 'quic' },
    chance: new SeededChance('silent node'),
    outside: { sharedNatsPort: shared.server.port },
  });
}, WAIT_MS);

afterEach(async () => {
  await callers?.close();
  for (const client of clients) client.destroy();
  await Promise.all([cluster?.close(), shared.stop(), receiver.stop()]);
}, WAIT_MS);

async function predastore(...args) {
  const { isOk, text } = await cluster.predastore(...args);
  if (!isOk) throw new Error(text);
  return text;
}

function s3Of(node, credentials = TEST_CREDENTIALS) {
  const ca = readFileSync(cluster.cluster.certificates.caFile);
  const endpoint = cluster.cluster.endpoint(nodeId(node));
  clients.push(sdkClientOf(ca, { endpoint, region: TEST_REGION, credentials, maxAttempts: 1 }));
  return clients.at(-1);
}

const healthyVerdict = () =>
  untilValue(
    async () => JSON.parse(await predastore('status', '--json')).health,
    ({ state, caught_up: isCaughtUp }) => state === 'healthy' && isCaughtUp,
    WAIT_MS,
  );

async function withJetStream(use) {
  const bus = await nodeBusOf(cluster.cluster);
  // The callers repeat their requests. The library's own check of the API would be made only once.
  const manager = await jetstreamManager(bus.control.nats, { checkAPI: false });
  return use(manager, bus).finally(() => bus.close());
}

const nodeIn = (name) => Number(/\d+/.exec(name)[0]);

/** Makes the node that publishes the events the leader or a follower, because its silence costs most. */
function chooseVictim(isLeader) {
  return withJetStream(async (manager, { control }) => {
    const holderOf = async () => {
      const lease = await manager.streams.getMessage('KV_s3_events', {
        last_by_subj: '$KV.s3_events.publisher',
      });
      return nodeIn(lease.json().holder);
    };
    const victim = await untilValue(holderOf);
    const preferred = `predastore-${isLeader ? victim : (victim % 3) + 1}`;
    await until(async () => {
      if ((await manager.streams.info('KV_s3')).cluster.leader === preferred) return true;
      await control.ask(
        '$JS.API.STREAM.LEADER.STEPDOWN.KV_s3',
        JSON.stringify({ placement: { preferred } }),
        2_000,
      );
      return false;
    });
    return victim;
  });
}

/** Streams are created on first use, and their leaders then move to that of the metadata. */
function untilLeadersAreTogether() {
  return withJetStream((manager) =>
    untilValue(
      async () => (await manager.streams.list().next()).map((stream) => stream.cluster.leader),
      (leaders) => new Set(leaders).size === 1,
      WAIT_MS,
    ),
  );
}

test.each(CASES)(
  '%s %s',
  async (role, what) => {
    const { accountId } = TEST_CREDENTIALS;
    await healthyVerdict();
    await predastore('webhook', 'add', WEBHOOK, '--url', receiver.url, '--account', '*');
    const key = JSON.parse(await predastore('key', 'add', '--account', accountId, '--json'));
    const accessKey = { accessKeyId: key.access_key_id, secretAccessKey: key.secret_access_key };
    const victim = await chooseVictim(role === 'the leader');
    const [next, survivor] = cluster.nodes.filter((node) => node !== victim);
    callers = new Callers({
      ...{ accountId, accessKey, receiver, sharedUrl: shared.server.url },
      storageNode: s3Of(survivor),
      gateway: s3Of(cluster.gateway, accessKey),
      clientKey: await predastore('client-key', join(cluster.cluster.directory, 'client.nk')),
      natsUrls: [victim, next, survivor].map(
        (node) => `nats://${cluster.outsideAddressOf(node)}:${PORTS.nats}`,
      ),
    });

    await callThroughSilence(callers, { title: `${role} ${what}`, lastsMs }, async () => {
      await untilLeadersAreTogether();
      return beginFault(cluster, { fault: FAULTS[what], node: victim, other: next, lastsMs, calmMs: 0 });
    });

    expect((await healthyVerdict()).failures_tolerated).toBe(1);
    await cluster.powerOff(next);
    const write = new PutObjectCommand({ Bucket: callers.bucket, Key: 'afterwards', Body: 'stored' });
    const s3 = s3Of(victim);
    await until(() => s3.send(write).then(() => true), WAIT_MS);
    await until(() => callers.expectStoredOnce(s3).then(() => true));
  },
  900_000,
);
