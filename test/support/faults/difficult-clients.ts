// Slow, aborting and flooding clients as a fault, and the check that no request is left behind on any node.

import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createSecureContext } from 'node:tls';
import { AbortingClients } from '../../../scripts/bench/overload/aborting-clients.ts';
import { heldByRequests, readMetrics } from '../../../scripts/bench/overload/node-readings.ts';
import { PacedClient, sendOnce, type Target } from '../../../scripts/bench/overload/paced-client.ts';
import { Tally } from '../../../scripts/bench/overload/tally.ts';
import { createClient, storeOver } from '../../../src/net/client/index.ts';
import { nodeId } from '../../../src/base/core/ids.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { nodeBusOf, TEST_CREDENTIALS, TEST_REGION } from '../cluster.ts';
import type { SeededChance } from '../seeded-chance.ts';
import { until } from '../until.ts';
import type { FaultCluster } from './fault-cluster.ts';

const BUCKET = 'difficult-clients';
const CLIENTS = { slow: 6, aborting: 3, flooding: 32 };
const BODY = Buffer.alloc(3 * 1024 * 1024, 'seven b');
const UPLOAD = BODY.subarray(0, 600_000);
const RULE = `<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter></Filter>
<AbortIncompleteMultipartUpload><DaysAfterInitiation>6</DaysAfterInitiation></AbortIncompleteMultipartUpload>
</Rule></LifecycleConfiguration>`;
/** The cluster may still be recovering from the fault before this one. */
const RECOVERY_MS = 60_000;
/** Longer than the 30 s for which a node waits for a NATS client whose goodbye was lost. */
const RELEASE_MS = 90_000;

/** Starts the clients against one node. The returned function ends them, and throws if one got a wrong answer. */
export async function startDifficultClients(
  cluster: FaultCluster,
  node: number,
  chance: SeededChance,
): Promise<() => Promise<void>> {
  const target = targetOf(cluster, node);
  const bus = await nodeBusOf(cluster.cluster);
  const store = storeOver(createClient({ bus }), { accountId: TEST_CREDENTIALS.accountId, attempts: 1 });
  const aborting = new AbortingClients({ target, store, bucket: BUCKET, random: () => chance.fraction() });
  await until(() => prepare(target, aborting).then(() => true), RECOVERY_MS);

  const [tally, ended] = [new Tally(), new AbortController()];
  const flooders = Array.from({ length: CLIENTS.flooding }, () => new PacedClient(target));
  const small = { method: 'GET', path: `/${BUCKET}/read`, headers: { range: 'bytes=0-4095' } };
  const clients = [
    ...Array.from({ length: CLIENTS.slow }, () => () => readSlowly(target, ended.signal)),
    ...Array.from({ length: CLIENTS.slow }, (_, at) => () => writeSlowly(target, at, ended.signal)),
    ...Array.from({ length: CLIENTS.aborting }, () => () => aborting.abortOne()),
    ...flooders.map((client) => async () => (await client.send(small)).outcome),
  ];
  const running = Promise.all(
    clients.map(async (request) => {
      while (!ended.signal.aborted) tally.add(await request());
    }),
  );
  return async () => {
    ended.abort();
    await running;
    for (const client of flooders) client.close();
    await store.close();
    await bus.close();
    const wrong = tally
      .except('200', '206', 'hung up', 'finished')
      .filter((outcome) => !/503 \w+$/.test(outcome));
    if (wrong.length > 0) throw new Error(`difficult clients of node ${node} got: ${String(tally)}`);
  };
}

/** Waits until no node holds anything for a request. Returns what is still held if that does not happen. */
export async function leftBehind(cluster: FaultCluster): Promise<string[]> {
  const deadlineMs = performance.now() + RELEASE_MS;
  const held = await Promise.all(
    cluster.nodes.map(async (node) => {
      for (; ; await systemClock.sleep(250)) {
        const gauges = heldByRequests(await readMetrics(targetOf(cluster, node)));
        if (gauges.length === 0 || performance.now() > deadlineMs)
          return gauges.map((gauge) => `idle node ${node} has ${gauge}`);
      }
    }),
  );
  return held.flat();
}

function targetOf({ cluster }: FaultCluster, node: number): Target {
  return {
    endpoint: new URL(cluster.endpoint(nodeId(node))),
    secureContext: createSecureContext({ ca: readFileSync(cluster.certificates.caFile) }),
    identity: { ...TEST_CREDENTIALS, region: TEST_REGION },
  };
}

async function prepare(target: Target, aborting: AbortingClients): Promise<void> {
  const client = new PacedClient(target);
  try {
    // After the first time the bucket exists.
    await client.send({ method: 'PUT', path: `/${BUCKET}` });
    const headers = { 'content-md5': createHash('md5').update(RULE).digest('base64') };
    await client.require({
      method: 'PUT',
      path: `/${BUCKET}`,
      query: [['lifecycle', '']],
      headers,
      body: Buffer.from(RULE),
    });
    await client.require({ method: 'PUT', path: `/${BUCKET}/read`, body: BODY });
    await aborting.prepare();
  } finally {
    client.close();
  }
}

async function readSlowly(target: Target, until: AbortSignal): Promise<string> {
  const digest = createHash('md5');
  const behaviour = {
    slow: { bytesPerSecond: 16_000, until },
    onBytes: (piece: Buffer) => void digest.update(piece),
  };
  const { isOk, outcome, text } = await sendOnce(
    target,
    { method: 'GET', path: `/${BUCKET}/read` },
    behaviour,
  );
  return isOk && !text.includes(digest.digest('hex')) ? 'a slow reader got other bytes' : outcome;
}

async function writeSlowly(target: Target, writer: number, until: AbortSignal): Promise<string> {
  const request = { method: 'PUT', path: `/${BUCKET}/slow-${writer}`, body: UPLOAD };
  const { isOk, outcome, text } = await sendOnce(target, request, { slow: { bytesPerSecond: 5000, until } });
  return isOk && !text.includes(createHash('md5').update(UPLOAD).digest('hex'))
    ? 'a slow writer stored other bytes'
    : outcome;
}
