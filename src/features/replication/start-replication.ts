// Starts replication on a node. Every node takes part in the election, and answers operators.

import { SecretCipher } from '../../auth/secret-cipher.ts';
import type { KvBucket } from '../../net/bus/jetstream/kv-bucket.ts';
import { destinationOf } from '../../contracts/replica.ts';
import { leaseBucket, LeaderLease } from '../../cluster/election/leader-lease.ts';
import { deriveSecret } from '../../base/platform/master-key.ts';
import { openChangeFeed } from './change-feed.ts';
import { claimsOf } from './claims.ts';
import { Controls } from './controls.ts';
import { LossDoubts } from './loss-doubts.ts';
import { OpenUploads } from './open-uploads.ts';
import { previewRefill } from './refill-preview.ts';
import { refilledSite, refillVersions } from './refill-versions.ts';
import type { RemoteSite } from './remote-site.ts';
import { Replicator } from './replicator.ts';
import { abortUpload } from './send-parts.ts';
import { BandwidthLimit } from './bandwidth-limit.ts';
import { OPEN_UPLOADS, SiteReplicator } from './site-replicator.ts';
import { openSites, type ReplicationSites } from './sites/replication-sites.ts';
import { SavedCounts } from './status/saved-counts.ts';
import { StatusReport } from './status/status-report.ts';
import { UnreplicatedVersions } from './status/unreplicated-versions.ts';
import { TransferGate } from './transfer-gate.ts';
import { VersionReader } from './version-reader.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { resultHandlers } from '../../s3/service/handler.ts';
import { withLoggedReads } from '../access-log/internal-accesses.ts';
import type { Feature, FeatureContext } from '../feature.ts';
import { replicationOperations } from './operations.ts';
import { startAccessLog } from '../access-log/start-access-log.ts';
import { siteTable } from './sites/site-table.ts';

const LEASE_KEY = 'replicator';

export function startReplication(node: FeatureContext, runtime: Runtime) {
  const { config, metadata, clusterKey } = node;
  const cipher = new SecretCipher(deriveSecret(clusterKey, 'site secrets v1'));
  const catalog = { configured: config.sites, region: config.region, table: siteTable(metadata), cipher };
  const sites = openSites(catalog, runtime);
  const { handlers, status, stop } = startReplicator(node, sites.connections, runtime);
  return {
    handlers: (service) => ({ ...replicationOperations(service, sites, node.recovery), ...handlers }),
    status,
    stop,
  } satisfies Feature;
}

function startReplicator(node: FeatureContext, sites: ReplicationSites, runtime: Runtime) {
  const { config, self, bus, metadata } = node;
  const objects = withLoggedReads(node.objects, node.started(startAccessLog));
  const { clock, random, metrics } = runtime;
  const logger = runtime.logger.child({ part: 'replication' });
  const values = leaseBucket(bus.control, runtime);
  const holder = `${self}.${random.bytes(6).toString('hex')}`;
  const newRequestId = (): string => random.bytes(8).toString('hex').toUpperCase();
  const reader = new VersionReader(metadata.versions);
  const common = { buckets: metadata.buckets, reader, objects, sites, newRequestId, clock, random, logger };
  const lease = new LeaderLease({ values, clock, holder, key: LEASE_KEY });
  const controls = new Controls(values, clock, lease, metadata);
  const doubts = new LossDoubts({ sites, values, controls, clock, logger });
  node.objectContext.replicationClaims.source = claimsOf({ sites, controls, doubts, clock });
  const report = new StatusReport({ ...common, saved: new SavedCounts(values), metrics });
  const replicator = new Replicator({
    ...common,
    controls,
    report,
    lease,
    values,
    deletionGate: node.gate,
    openFeed: (listener, signal) =>
      openChangeFeed({ connection: bus.control, metadata, ...common }, listener, signal),
    newSiteReplicator: (access, signal) => {
      const { site } = access;
      const transfers = {
        metadata,
        delays: metadata.leases.delays,
        isDefault: site.config.name === config.sites[0]?.name,
        uploads: openUploadsAt(site, values),
        gate: new TransferGate(clock),
        bandwidth: new BandwidthLimit(site.config, clock),
      };
      const onResult = report.count.bind(report, site.config.name);
      return new SiteReplicator({ ...common, ...access, ...transfers, onResult }, signal);
    },
  });
  const versions = new UnreplicatedVersions({ ...common, term: () => replicator.term });
  replicator.start();
  return {
    handlers: resultHandlers({
      AdminReplication: async (request) => {
        if (request.refill !== undefined) await refilledSite(common, request.refill);
        await controls.request(request);
        return report.answer(replicator.term);
      },
      AdminReplicationList: (request) =>
        request.refill === true ? previewRefill(common, request) : versions.list(request),
      AdminReplicationRetry: (request) =>
        request.lost === undefined ? versions.retry(request) : refillVersions(common, request),
    }),
    status: () => ({ replication: report.brief(replicator.term) }),
    stop: async () => {
      const stopped = replicator.stop();
      // A slow transfer must not hold up the shutdown. The next leader sends it again.
      await sites.close();
      await stopped;
    },
  };
}

function openUploadsAt(site: RemoteSite, values: KvBucket): OpenUploads {
  return new OpenUploads({
    values,
    prefix: `replication-upload.${site.config.name}`,
    places: OPEN_UPLOADS,
    abort: async (upload) => {
      const to = destinationOf(upload.to);
      if (to !== undefined) await abortUpload(site.bucket(to.bucket), upload);
    },
  });
}
