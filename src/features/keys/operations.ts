// Handles the admin operations on access keys and KMS keys, and reports the state of Vault.

import { invalidRequest, resultHandlers, type AdminKeys } from '../../s3/service/handler.ts';
import type { Feature, FeatureContext } from '../feature.ts';
import type { KmsKeys } from '../kms/kms-keys.ts';

/** The keys themselves start earlier (start-keys.ts), because the object store needs them. */
export function startKeyAdmin({ keys: { adminKeys, keyService, vault } }: FeatureContext) {
  return {
    handlers: () => keyOperations(adminKeys, keyService),
    status: () => {
      if (vault === undefined) return {};
      const { problem } = vault;
      return problem === undefined
        ? { vault_up: true }
        : { vault_up: false, vault_problem: problem.slice(0, 1024) };
    },
  } satisfies Feature;
}

export const keyOperations = (accessKeys: AdminKeys, kmsKeys: KmsKeys) =>
  resultHandlers({
    AdminCreateKey: (request, { context }) => {
      // Replies to idempotent requests are stored in a stream, and a secret must not be.
      if (context.idempotencyKey !== undefined)
        throw invalidRequest(
          'Creating an access key does not accept an idempotency key. Give the id and secret instead.',
        );
      return accessKeys.create(request);
    },
    AdminListKeys: (request) => accessKeys.list(request),
    AdminLimitKey: (request) => accessKeys.limit(request),
    AdminRevokeKey: (request) => accessKeys.revoke(request),
    AdminKms: (request) => kmsKeys.answer(request),
    AdminKmsUse: (request) => kmsKeys.use(request),
  });
