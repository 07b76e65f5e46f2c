// Handles the admin operations by delegating to the node's components. NATS permissions restrict who may call
// them; over HTTP, ../access/operators.ts does.

import type { ReplyOf } from '../../contracts/operations.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import { untyped, type ServiceParts } from '../handler.ts';

export interface HealthSource {
  /** The verdict for `s3.admin.health`; absent in a service that is not part of a cluster. */
  readonly adminHealth?: () => Promise<ReplyOf<'AdminHealth'>>;
}

export const adminOperations = (parts: ServiceParts & HealthSource) => {
  const { adminKeys } = parts;
  return {
    AdminStatus: untyped<'AdminStatus'>(async () => ({ result: await parts.adminStatus() })),
    AdminHealth: untyped<'AdminHealth'>(async () => {
      if (parts.adminHealth === undefined)
        throw new S3Error('ServiceUnavailable', 'This service does not monitor a cluster.');
      return { result: await parts.adminHealth() };
    }),
    AdminTraffic: untyped<'AdminTraffic'>(() => Promise.resolve({ result: parts.adminTraffic() })),
    AdminMaintenance: untyped<'AdminMaintenance'>(async (request) => ({
      result: await parts.adminMaintenance(request),
    })),
    AdminMembership: untyped<'AdminMembership'>(async (request) => ({
      result: await parts.adminMembership(request),
    })),
    AdminCreateKey: untyped<'AdminCreateKey'>(async (request, { context }) => {
      // Replies to idempotent requests are stored in a stream, and a secret must not be.
      if (context.idempotencyKey !== undefined)
        throw new S3Error(
          'InvalidRequest',
          'Creating an access key does not accept an idempotency key. Give the id and secret instead.',
        );
      return { result: await adminKeys.create(request) };
    }),
    AdminKms: untyped<'AdminKms'>(async (request) => {
      if (parts.keyService === undefined) throw new S3Error('NotImplemented');
      return { result: await parts.keyService.answer(request) };
    }),
    AdminKmsUse: untyped<'AdminKmsUse'>(async (request) => {
      if (parts.keyService === undefined) throw new S3Error('NotImplemented');
      return { result: await parts.keyService.use(request) };
    }),
    AdminListKeys: untyped<'AdminListKeys'>(async (request) => ({ result: await adminKeys.list(request) })),
    AdminLimitKey: untyped<'AdminLimitKey'>(async (request) => ({ result: await adminKeys.limit(request) })),
    AdminRevokeKey: untyped<'AdminRevokeKey'>(async (request) => ({
      result: await adminKeys.revoke(request),
    })),
  };
};
