// Handles the admin operations on access keys.

import { assert } from '../../base/core/assert.ts';
import { identityOf } from '../../s3/service/access/access.ts';
import { requireNamedByRole } from '../../s3/service/access/operators.ts';
import { invalidRequest } from '../../contracts/s3-errors.ts';
import type { AccessKeyChanges } from '../../cluster/access-key-changes.ts';
import { resultHandlers, type ServiceParts } from '../../s3/service/handler.ts';

export const keyOperations = (accessKeys: AccessKeyChanges, parts: ServiceParts) =>
  resultHandlers({
    AdminCreateKey: async (request, call) => {
      const { context } = call;
      // Replies to idempotent requests are stored in a stream, and a secret must not be.
      if (context.idempotencyKey !== undefined)
        throw invalidRequest(
          'Creating an access key does not accept an idempotency key. Give the id and secret instead.',
        );
      if (context.sessionToken === undefined) return accessKeys.create(request);
      await requireNamedByRole(parts, call, 'iam:CreateAccessKey', `arn:aws:iam::${request.account}:user/*`);
      const session = (await identityOf(parts, context))?.session;
      assert(session?.role !== undefined, 'a role has allowed the call');
      const { id: sessionId, account, issuedMs, role, holder } = session;
      const expires = parts.userKeys.expiryFor({ sessionId, account, issuedMs, role });
      const key = await accessKeys.create(request, { expires, holder: holder?.id });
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
