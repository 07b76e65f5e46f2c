// Handles the admin operations by delegating to the node's components. NATS permissions restrict who may call
// them; over HTTP, ../access/operators.ts does.

import type { ReplyOf } from '../../contracts/operations.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import { type ServiceParts, resultHandlers, type KeyService, invalidRequest } from '../handler.ts';

export interface HealthSource {
  /** The verdict for `s3.admin.health`; absent in a service that is not part of a cluster. */
  readonly adminHealth?: () => Promise<ReplyOf<'AdminHealth'>>;
}

export const adminOperations = (parts: ServiceParts & HealthSource) =>
  resultHandlers({
    AdminStatus: () => parts.adminStatus(),
    AdminHealth: () => {
      if (parts.adminHealth === undefined)
        throw new S3Error('ServiceUnavailable', 'This service does not monitor a cluster.');
      return parts.adminHealth();
    },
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
