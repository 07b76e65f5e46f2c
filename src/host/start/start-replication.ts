// Copying to other sites, on a node that may have to do it: one of them has the lease.

import type { KvBucket } from '../../bus/kv-bucket.ts';
import type { Bus } from '../../bus/connection.ts';
import { StreamAdmin } from '../../bus/stream-admin.ts';
import type { Config } from '../../config/config.ts';
import { destinationOf } from '../../contracts/replica.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import type { NodeId } from '../../core/ids.ts';
import { PublisherLease } from '../../events/publisher-lease.ts';
import type { MetadataStore } from '../../metadata/metadata-store.ts';
import type { ObjectStore } from '../../objects/object-store.ts';
import type { Clock } from '../../platform/clock.ts';
import type { Runtime } from '../node-settings.ts';
import { leaseBucket } from './start-events.ts';
import { Destinations } from '../../replication/destination.ts';
import { OpenUploads } from '../../replication/open-uploads.ts';
import { RemoteSite } from '../../replication/remote-site.ts';
import { ReplicationReport } from '../../replication/replication-report.ts';
import { Replicator } from '../../replication/replicator.ts';
import { abortUpload } from '../../replication/send-parts.ts';
import { OPEN_UPLOADS, SiteLine, type SiteLineParts } from '../../replication/site-line.ts';
import { SitePace } from '../../replication/site-pace.ts';
import type { ReplicationSites } from '../../replication/sites/replication-sites.ts';
import { TransferGate } from '../../replication/transfer-gate.ts';

const LEASE_KEY = 'replicator';
/** Holds a value while the copying is paused. */
const PAUSED_KEY = 'replication-paused';
/** Its revision grows with every wish to have the copies looked at. */
const DOUBT_KEY = 'replication-doubt';
const WRITE_TRIES_MAX = 10;
const WRITE_AGAIN_MS = 50;

export interface ReplicationPlan {
  readonly config: Config;
  readonly self: NodeId;
  readonly bus: Bus;
  readonly metadata: Pick<MetadataStore, 'buckets' | 'versions'>;
  readonly objects: Pick<ObjectStore, 'get' | 'head' | 'revise'>;
  readonly sites: ReplicationSites;
}

export interface Replication {
  readonly answer: (request: RequestOf<'AdminReplication'>) => Promise<ReplyOf<'AdminReplication'>>;
  stop(): Promise<void>;
}

export function startReplication(plan: ReplicationPlan, runtime: Runtime): Replication {
  const { config, self, bus, metadata, objects } = plan;
  const { clock, random, metrics } = runtime;
  const connection = bus.control;
  const values = leaseBucket({ config, bus }, runtime);
  const holder = `${self}.${random.bytes(6).toString('hex')}`;
  const isPaused = async (): Promise<boolean> => {
    const kept = await values.read(PAUSED_KEY);
    return kept !== undefined && kept.payload.length > 0;
  };
  const log = runtime.log.child({ part: 'replication' });
  const sites = config.sites.map((site) => new RemoteSite(site, clock, log));
  const report = new ReplicationReport(clock, metrics, sites);
  const common = { metadata, objects, values, report, clock, random, log };
  const replicator = new Replicator({
    connection,
    admin: () => StreamAdmin.open(connection),
    linesOf: (bucketOf) =>
      sites.map((site, index) => lineTo({ site, isDefault: index === 0, bucketOf, ...common })),
    metadata,
    lease: new PublisherLease({ values, clock, holder, key: LEASE_KEY }),
    isPaused,
    doubt: async () => (await values.read(DOUBT_KEY))?.sequence ?? 0,
    report,
    clock,
    random,
    log,
  });
  // Without another site there is nothing to do, and no lease to be held.
  if (sites.length > 0) replicator.start();
  return {
    answer: async ({ action }) => {
      if (action === 'verify') await write(values, clock, DOUBT_KEY, Buffer.from(holder));
      else if (action !== undefined)
        await write(values, clock, PAUSED_KEY, action === 'pause' ? Buffer.from('paused') : undefined);
      return report.answer();
    },
    stop: async () => {
      const stopped = replicator.stop();
      // A copy under way is sent again later: a slow line must not hold up the end of this node.
      await Promise.all(sites.map((site) => site.close()));
      await stopped;
    },
  };
}

type LinePlan = Pick<
  SiteLineParts,
  'site' | 'isDefault' | 'bucketOf' | 'metadata' | 'objects' | 'report' | 'clock' | 'random' | 'log'
> & { readonly values: KvBucket };

function lineTo({ values, ...plan }: LinePlan): SiteLine {
  const { site, clock, random } = plan;
  const uploads = new OpenUploads({
    values,
    prefix: `replication-upload.${site.config.name}`,
    places: OPEN_UPLOADS,
    abort: async (upload) => {
      const to = destinationOf(upload.to);
      if (to !== undefined) await abortUpload(site.bucket(to.bucket), upload);
    },
  });
  return new SiteLine({
    ...plan,
    uploads,
    destinations: new Destinations(clock),
    gate: new TransferGate(clock),
    pace: new SitePace(site.config, clock),
    newRequestId: () => random.bytes(8).toString('hex').toUpperCase(),
  });
}

/** Every node hears a wish at the same time: whoever is first writes it for all. What another one is writing cannot be read yet. */
async function write(
  values: KvBucket,
  clock: Clock,
  key: string,
  value: Uint8Array | undefined,
): Promise<void> {
  let first: number | undefined;
  for (let tries = 0; tries < WRITE_TRIES_MAX; tries += 1) {
    const kept = await values.read(key);
    const sequence = kept?.sequence ?? 0;
    first ??= sequence;
    const isSet = kept !== undefined && kept.payload.length > 0;
    if (value === undefined ? !isSet : isSet && sequence > first) return;
    if ((await values.write({ key, value, expectedSequence: sequence })).kind === 'written') return;
    await clock.sleep(WRITE_AGAIN_MS);
  }
  throw new S3Error('ServiceUnavailable', 'others change it all the time: look again');
}
