// A second site for the rolling upgrade: one node that receives the replicas of a bucket of the cluster.

import { ok } from 'node:assert/strict';
import { join } from 'node:path';
import { TEST_CREDENTIALS } from '../cluster.ts';
import { CallLog, pause, textOf } from '../faults/call-log.ts';
import { PATIENCE_MS } from '../faults/client-group.ts';
import { FaultCluster, type FaultClusterOptions } from '../faults/fault-cluster.ts';
import { field } from '../faults/inventory.ts';
import { WAIT_LIMIT_MS } from '../faults/operator.ts';
import type { SeededChance } from '../seeded-chance.ts';
import { until } from '../until.ts';

const BUCKET = '/replicated';
const SILENCE_MS = 60_000;
const WRITE_PAUSE_MS = 300;
const KEYS = 8;
const SIZES = [0, 100, 70_000, 1_200_000];
const DELETE_EVERY = 7;
const ACTOR = { by: 'replication', gateway: 0 };
const VERSIONING = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
const RULE = `<ReplicationConfiguration><Role></Role><Rule><ID>all</ID><Priority>1</Priority>
<Status>Enabled</Status><Filter/><DeleteMarkerReplication><Status>Enabled</Status></DeleteMarkerReplication>
<Destination><Bucket>arn:aws:s3:second::${BUCKET.slice(1)}</Bucket></Destination></Rule></ReplicationConfiguration>`;

interface Source {
  readonly cluster: FaultCluster;
  readonly calls: CallLog;
}

export class SecondSite {
  readonly cluster: FaultCluster;
  /** The versions and delete markers that both sites had at the last check. */
  versions = 0;
  readonly #calls: CallLog;
  readonly #chance: SeededChance;
  readonly #acknowledged: { readonly path: string; readonly versionId: string; readonly body: Buffer }[] = [];
  #writes = 0;

  private constructor(cluster: FaultCluster, chance: SeededChance) {
    this.cluster = cluster;
    this.#calls = new CallLog({ wires: [cluster.wire(1, SILENCE_MS)], patienceMs: PATIENCE_MS });
    this.#chance = chance;
  }

  static async start(
    build: Pick<FaultClusterOptions, 'entry' | 'natsServer' | 'chance'>,
  ): Promise<SecondSite> {
    const shape = {
      nodes: 1,
      dataShards: 1,
      parityShards: 0,
      transport: 'quic',
      hasReadCache: true,
    } as const;
    return new SecondSite(await FaultCluster.start({ ...shape, ...build }), build.chance.fork('writes'));
  }

  /** The table that makes this site known to the source. */
  get configuration(): string {
    const { cluster } = this.cluster;
    return `[[site]]
name = "second"
endpoint = "${cluster.endpoint(cluster.nodes[0]!.id)}"
access_key_id = "${TEST_CREDENTIALS.accessKeyId}"
secret_access_key = "${TEST_CREDENTIALS.secretAccessKey}"
ca_file = "${join(cluster.directory, 'certs', 'ca.pem')}"
`;
  }

  async setUp({ calls }: Source): Promise<void> {
    const put = { method: 'PUT', path: BUCKET } as const;
    for (const site of [this.#calls, calls]) {
      await site.insist(ACTOR, put);
      await site.insist(ACTOR, { ...put, query: { versioning: '' }, body: Buffer.from(VERSIONING) });
    }
    await calls.insist(ACTOR, { ...put, query: { replication: '' }, body: Buffer.from(RULE) });
  }

  /** Overwrites and deletes a few keys through all gateways of the source, until `signal` is aborted. */
  async write({ calls }: Source, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const number = (this.#writes += 1);
      const [actor, path] = [{ ...ACTOR, gateway: number }, `${BUCKET}/${number % KEYS}`];
      const body = this.#chance.bytes(SIZES[Math.floor(number / KEYS) % SIZES.length]!);
      if (number % DELETE_EVERY === 0) await calls.send(actor, 'delete', { method: 'DELETE', path });
      else {
        const reply = await calls.send(actor, 'put', { method: 'PUT', path, body });
        if (reply?.status === 200)
          this.#acknowledged.push({ path, versionId: String(reply.headers['x-amz-version-id']), body });
      }
      await pause(WRITE_PAUSE_MS);
    }
  }

  async upgrade(): Promise<void> {
    await this.cluster.stop(1);
    this.cluster.upgrade(1);
    await this.cluster.bringUp([1]);
  }

  /** Waits until the source says that it has caught up, and returns what shows that it has not. */
  async check(source: Source): Promise<readonly string[]> {
    await until(async () => {
      const { isOk, text } = await source.cluster.predastore('replication', 'status', '--caught-up');
      ok(isOk, text);
      return true;
    }, WAIT_LIMIT_MS);
    const [here, there] = [await versionsAt(source.calls), await versionsAt(this.#calls)];
    this.versions = here.length;
    const problems = [
      ...here.filter((one) => !there.includes(one)).map((one) => `the second site lacks ${one}`),
      ...there.filter((one) => !here.includes(one)).map((one) => `only the second site has ${one}`),
    ];
    if (this.#acknowledged.length === 0) problems.push('the source has acknowledged no replicated write');
    for (const { path, versionId, body } of this.#acknowledged) {
      const reply = await this.#calls.insist(ACTOR, { method: 'GET', path, query: { versionId } });
      if (!reply.body.equals(body)) problems.push(`the second site has wrong bytes in ${path} ${versionId}`);
    }
    return problems;
  }
}

async function versionsAt(calls: CallLog): Promise<string[]> {
  const versions: string[] = [];
  for (let markers = {}; ;) {
    const query = { versions: '', ...markers };
    const page = textOf(await calls.insist(ACTOR, { method: 'GET', path: BUCKET, query }));
    for (const [entry] of page.matchAll(/<(Version|DeleteMarker)>.*?<\/\1>/gs))
      versions.push(['Key', 'VersionId', 'IsLatest', 'ETag'].map((name) => field(entry, name)).join(' '));
    if (field(page, 'IsTruncated') !== 'true') return versions;
    markers = {
      'key-marker': field(page, 'NextKeyMarker'),
      'version-id-marker': field(page, 'NextVersionIdMarker'),
    };
  }
}
