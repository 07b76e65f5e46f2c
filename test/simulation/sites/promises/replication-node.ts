// The real replication feature of one node, wired as in start-replication.ts, on in-memory metadata.

import { silentLogger as logger } from '../../../../src/base/platform/log.ts';
import { noMetrics as metrics } from '../../../../src/base/platform/metrics.ts';
import { destinationOf } from '../../../../src/contracts/replica.ts';
import { BandwidthLimit } from '../../../../src/features/replication/bandwidth-limit.ts';
import { claimsOf } from '../../../../src/features/replication/claims.ts';
import { Controls } from '../../../../src/features/replication/controls.ts';
import { LossDoubts } from '../../../../src/features/replication/loss-doubts.ts';
import { OpenUploads } from '../../../../src/features/replication/open-uploads.ts';
import { refillVersions } from '../../../../src/features/replication/refill-versions.ts';
import { RemoteSite } from '../../../../src/features/replication/remote-site.ts';
import { Replicator } from '../../../../src/features/replication/replicator.ts';
import { SiteReplicator } from '../../../../src/features/replication/site-replicator.ts';
import { SavedCounts } from '../../../../src/features/replication/status/saved-counts.ts';
import { StatusReport } from '../../../../src/features/replication/status/status-report.ts';
import { UnreplicatedVersions } from '../../../../src/features/replication/status/unreplicated-versions.ts';
import { TransferGate } from '../../../../src/features/replication/transfer-gate.ts';
import { VersionReader } from '../../../../src/features/replication/version-reader.ts';
import { encodeObject } from '../../../../src/metadata/records/record-codec.ts';
import { bucketSubject, objectSubject } from '../../../../src/metadata/subjects.ts';

const FEED_DELAY_MS = 250;
const NO_DOUBTS = { of: async () => new Set(), answers: 0 };
const records = () => ({ get: () => undefined, read: async () => undefined, change: async () => undefined });

/** `values` and `lease` outlive the node. `to` is the name and endpoint of the other site. */
export function startReplicationNode({ hidesLosses, bench, values, lease, to, deletionGate, clock, random }) {
  const { objects, metadata } = bench;
  const sites = sitesOf(to, clock);
  const reader = new VersionReader(metadata.versions);
  const newRequestId = () => bench.requestId();
  const common = { buckets: metadata.buckets, reader, objects, sites, newRequestId, clock, random, logger };
  const controls = new Controls(values, clock, lease, { records });
  const doubts = hidesLosses ? NO_DOUBTS : new LossDoubts({ sites, values, controls, clock, logger });
  bench.context.replicationClaims.source = claimsOf({ sites, controls, doubts, clock });
  const report = new StatusReport({ ...common, saved: new SavedCounts(values), metrics });
  const replicator = new Replicator({
    ...common,
    controls,
    report,
    lease,
    values,
    deletionGate,
    openFeed: async (listener, signal) => openFeed(metadata, clock, listener, signal),
    newSiteReplicator: (access, signal) => {
      const transfers = {
        metadata,
        isDefault: true,
        uploads: new OpenUploads({ values, prefix: 'upload', places: 4, abort: async () => {} }),
        gate: new TransferGate(clock),
        bandwidth: new BandwidthLimit({}, clock),
      };
      const onResult = report.count.bind(report, to.name);
      return new SiteReplicator({ ...common, ...access, ...transfers, onResult }, signal);
    },
  });
  const versions = new UnreplicatedVersions({ ...common, term: () => replicator.term });
  replicator.start();
  return {
    status: async (request = {}) => {
      await controls.request(request);
      return report.answer(replicator.term);
    },
    list: async () => (await versions.list({})).versions,
    retry: () => versions.retry({}),
    refill: (lost) => refillVersions(common, { site: to.name, lost }),
    stop: () => replicator.stop(),
  };
}

function sitesOf(to, clock) {
  const config = { ...to, region: 'us-east-1', accessKeyId: 'key', secretAccessKey: 'secret' };
  const all = [new RemoteSite(config, clock, logger)];
  return {
    refresh: async () => all,
    route: (_bucket, { Destination }) => {
      const { site, bucket } = destinationOf(Destination.Bucket);
      return { kind: 'allowed', siteName: site, bucket };
    },
  };
}

/** Delivers the commits shortly after they were made. It sets no timer while there is none, which keeps histories fast. */
function openFeed(metadata, clock, listener, signal) {
  const messages = [];
  let delivery = Promise.resolve();
  const deliver = async () => {
    const { revision } = metadata;
    const batch = messages.splice(0);
    if (batch.length > 0 && !signal.aborted) delivery = delivery.then(() => listener.apply(batch));
    await delivery;
    return revision;
  };
  metadata.onCommit = (name, entry) => {
    const [bucketId, key] = name.split('\0');
    const subject = key === undefined ? bucketSubject(name) : objectSubject(bucketId, key);
    const payload = key === undefined || entry === undefined ? Buffer.alloc(0) : encodeObject(entry.record);
    if (messages.push({ subject, payload, sequence: metadata.revision }) === 1)
      clock.after(FEED_DELAY_MS, () => void deliver());
  };
  const ended = new Promise((resolve) => {
    if (signal.aborted) resolve();
    signal.addEventListener('abort', resolve, { once: true });
  });
  return { ended, catchUp: deliver };
}
