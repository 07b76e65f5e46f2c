// Handles the admin operations on access keys.

import { keyIdOfArn } from '../../auth/access-keys.ts';
import { holderOfCaller } from '../../auth/sessions/holders.ts';
import { adminOriginAfter, type AdminOrigin } from '../../cluster/key-lineage.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { CallContext } from '../../net/bus/rpc/operation.ts';
import { assert } from '../../base/core/assert.ts';
import { identityOf } from '../../s3/service/access/access.ts';
import { requireNamedByRole } from '../../s3/service/access/operators.ts';
import { invalidRequest } from '../../contracts/s3-errors.ts';
import type { AccessKeyChanges } from '../../cluster/access-key-changes.ts';
import { resultHandlers, type ServiceParts } from '../../s3/service/handler.ts';

/** What to store with a key that the caller of an admin operation creates. */
type OriginOf = (context: CallContext) => Promise<AdminOrigin>;

/** An operator who logs in to NATS has no access key, so such a caller leaves no origin. */
export function adminOrigins(
  { accessKeys }: Pick<MetadataPlane, 'accessKeys'>,
  parts: ServiceParts,
): OriginOf {
  return async (context) => {
    if (context.sessionToken !== undefined) {
      const identity = await identityOf(parts, context);
      return identity?.session ? adminOriginAfter(identity.session.id, [holderOfCaller(identity)]) : {};
    }
    const id = keyIdOfArn(context.principalArn);
    if (id === undefined) return {};
    return adminOriginAfter(id, (accessKeys.get(id) ?? (await accessKeys.current(id)))?.adminCreators);
  };
}

export const keyOperations = (accessKeys: AccessKeyChanges, parts: ServiceParts, originOf: OriginOf) =>
  resultHandlers({
    AdminCreateKey: async (request, call) => {
      const { context } = call;
      // Replies to idempotent requests are stored in a stream, and a secret must not be.
      if (context.idempotencyKey !== undefined)
        throw invalidRequest(
          'Creating an access key does not accept an idempotency key. Give the id and secret instead.',
        );
      const origin = await originOf(context);
      if (context.sessionToken === undefined) return accessKeys.create(request, origin);
      await requireNamedByRole(parts, call, 'iam:CreateAccessKey', `arn:aws:iam::${request.account}:user/*`);
      const session = (await identityOf(parts, context))?.session;
      assert(session?.role !== undefined, 'a role has allowed the call');
      const { id: sessionId, account, issuedMs, role, holder } = session;
      const expires = parts.userKeys.expiryFor({ sessionId, account, issuedMs, role });
      const key = await accessKeys.create(request, origin, { expires, holder: holder?.id });
      try {
        // A revocation that began during this request may have missed the key.
        await identityOf(parts, context);
      } catch (error) {
        await accessKeys.revoke({ access_key_id: key.access_key_id });
        throw error;
      }
      return key;
    },
    AdminListKeys: (request) => accessKeys.list(request),
    AdminLimitKey: (request) => accessKeys.limit(request),
    AdminRevokeKey: (request) => accessKeys.revoke(request),
  });
