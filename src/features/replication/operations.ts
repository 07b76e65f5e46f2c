// Handles the replication rules of a bucket and the site operations.

import type { ReplicationRule } from '../../contracts/bucket-settings.ts';
import type { RequestOf } from '../../contracts/operations.ts';
import { destinationOf } from '../../contracts/replica.ts';
import { invalidArgument, invalidRequest, malformedXml } from '../../contracts/s3-errors.ts';
import { onBucket, storeSetting, requiredSetting } from '../../s3/service/bucket-settings.ts';
import { type ServiceParts, resultHandlers } from '../../s3/service/handler.ts';
import { requireInstaller } from '../../s3/service/replication/permissions.ts';
import type { RecoveryState } from '../recovery/recovery-state.ts';
import type { Sites } from './sites/replication-sites.ts';

type Given = RequestOf<'PutBucketReplication'>['ReplicationConfiguration'];

export const replicationOperations = (
  parts: ServiceParts,
  sites: Sites,
  recovery: Pick<RecoveryState, 'releaseFor'>,
) => ({
  ...onBucket(parts, {
    GetBucketReplication: (bucket) => ({
      ReplicationConfiguration: requiredSetting(
        bucket,
        'replication',
        'ReplicationConfigurationNotFoundError',
      ),
    }),
    PutBucketReplication: async (bucket, request, call) => {
      if (bucket.versioning !== 'Enabled')
        throw invalidRequest(
          "Versioning must be 'Enabled' on the bucket to apply a replication configuration",
        );
      const given = request.ReplicationConfiguration;
      checkRules(given);
      const installer = await requireInstaller(parts, call, bucket, given);
      const Rules = await sites.access.admit(bucket, installer, given.Rules);
      // Only now do the ARNs of one destination have the same text.
      requireDistinctPriorities(Rules);
      await storeSetting(parts, bucket, 'replication', { ...given, Rules });
      // Only now, because the restored rules must not run in between.
      await recovery.releaseFor('replication', bucket.id);
      return {};
    },
    DeleteBucketReplication: (bucket) => storeSetting(parts, bucket, 'replication', undefined),
  }),
  ...resultHandlers({
    AdminAddSite: (request) => sites.admin.add(request),
    AdminSetSite: (request) => sites.admin.set(request),
    AdminListSites: () => sites.admin.list(),
    AdminRemoveSite: async (request) => {
      await sites.admin.remove(request);
      return {};
    },
  }),
});

function checkRules(given: Given): void {
  const ids = new Set<string>();
  for (const rule of given.Rules) {
    const { ID: id, Destination, Prefix, Filter } = rule;
    if (id !== undefined && ids.has(id)) throw invalidArgument('Rule Id must be unique', 'ID', id);
    if (id !== undefined) ids.add(id);
    if (Prefix !== undefined && Filter !== undefined)
      throw malformedXml('Move the Prefix of a Rule into its Filter.');
    if (destinationOf(Destination.Bucket) === undefined)
      throw invalidArgument('Invalid bucket ARN.', 'Destination.Bucket', Destination.Bucket);
    const contradiction = contradictionIn(rule);
    if (contradiction !== undefined) throw invalidRequest(contradiction);
  }
  requireDistinctPriorities(given.Rules);
}

/** Priorities decide only among the rules of one destination. */
function requireDistinctPriorities(rules: readonly ReplicationRule[]): void {
  const seen = new Set<string>();
  for (const { Priority: priority, Destination } of rules) {
    if (priority === undefined) continue;
    const name = `${priority} ${Destination.Bucket}`;
    if (seen.has(name))
      throw invalidRequest(`Found duplicate priority ${priority} for ${Destination.Bucket}.`);
    seen.add(name);
  }
}

/** AWS's message for a rule whose elements contradict each other. */
function contradictionIn(rule: Given['Rules'][number]): string | undefined {
  const { AccessControlTranslation: translation, Account: account } = rule.Destination;
  if (translation !== undefined && account === undefined)
    return 'Account must be specified if AccessControlTranslation is present.';
  return keyContradictionIn(rule) ?? markerContradictionIn(rule);
}

function keyContradictionIn({
  Destination: { EncryptionConfiguration: encryption },
  SourceSelectionCriteria: criteria,
}: Given['Rules'][number]): string | undefined {
  const takesKeys = criteria?.SseKmsEncryptedObjects?.Status === 'Enabled';
  const hasKey = encryption?.ReplicaKmsKeyID !== undefined;
  if (takesKeys === hasKey) return undefined;
  return takesKeys
    ? 'ReplicaKmsKeyID must be specified if SseKmsEncryptedObjects tag is present.'
    : 'SseKmsEncryptedObjects must be specified if EncryptionConfiguration is present.';
}

function markerContradictionIn(rule: Given['Rules'][number]): string | undefined {
  const { Tag: tag, And: and } = rule.Filter ?? {};
  const hasTags = tag !== undefined || (and?.Tags?.length ?? 0) > 0;
  return hasTags && rule.DeleteMarkerReplication?.Status === 'Enabled'
    ? 'Delete marker replication is not supported if any Tag filter is specified.'
    : undefined;
}
