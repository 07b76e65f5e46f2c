// Handles the admin operations by delegating to the node's components. NATS permissions restrict who may call
// them; over HTTP, ../access/operators.ts does.

import type { OperationName, ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { S3Error } from '../../../contracts/s3-errors.ts';
import { type ServiceParts, resultHandlers, type KeyService, invalidRequest } from '../handler.ts';

export interface ClusterSource {
  /** Absent in a service that is not part of a cluster. */
  readonly clusterAdmin?: ClusterAdmin;
}

/** The operations that change or inspect the shape of a cluster. Their features live above the service. */
const CLUSTER_OPERATIONS = [
  'AdminHealth',
  'AdminDisks',
  'AdminErasure',
  'AdminFastReads',
  'AdminConvertBucket',
  'AdminMetadata',
  'AdminFinalizeUpgrade',
  'AdminDoctor',
  'AdminListLost',
  'AdminDiscardLost',
  'AdminCreateJoinToken',
  'AdminJoinTokens',
  'AdminRevokeJoinToken',
  'AdminCreateRole',
  'AdminSetRole',
  'AdminListRoles',
  'AdminDeleteRole',
  'AdminRevokeRoleSessions',
  'AdminRevokeSession',
] as const satisfies readonly OperationName[];

type ClusterOperation = (typeof CLUSTER_OPERATIONS)[number];

export type ClusterAdmin = {
  readonly [Name in ClusterOperation]: (request: RequestOf<Name>) => Promise<ReplyOf<Name>>;
};

export const adminOperations = (parts: ServiceParts & ClusterSource) => ({
  ...resultHandlers<ClusterOperation>(parts.clusterAdmin ?? withoutCluster()),
  ...nodeOperations(parts),
});

function withoutCluster(): ClusterAdmin {
  const refuse = (): never => {
    throw new S3Error('ServiceUnavailable', 'This service is not part of a cluster.');
  };
  const entries = CLUSTER_OPERATIONS.map((name) => [name, refuse]);
  return Object.fromEntries(entries) as Record<ClusterOperation, typeof refuse>;
}

const nodeOperations = (parts: ServiceParts) =>
  resultHandlers({
    AdminStatus: () => parts.adminStatus(),
    AdminTraffic: () => parts.adminTraffic(),
    AdminMaintenance: (request) => parts.adminMaintenance(request),
    AdminMembership: (request) => parts.adminMembership(request),
    AdminCreateKey: (request, { context }) => {
      // Replies to idempotent requests are stored in a stream, and a secret must not be.
      if (context.idempotencyKey !== undefined)
        throw invalidRequest(
          'Creating an access key does not accept an idempotency key. Give the id and secret instead.',
        );
      return parts.adminKeys.create(request);
    },
    AdminKms: (request) => keyServiceOf(parts).answer(request),
    AdminKmsUse: (request) => keyServiceOf(parts).use(request),
    AdminListKeys: (request) => parts.adminKeys.list(request),
    AdminLimitKey: (request) => parts.adminKeys.limit(request),
    AdminRevokeKey: (request) => parts.adminKeys.revoke(request),
  });

function keyServiceOf({ keyService }: ServiceParts): KeyService {
  if (keyService === undefined) throw new S3Error('NotImplemented');
  return keyService;
}
