// Handles the operations on webhooks.

import type { OperationCall } from '../../net/bus/rpc/operation.ts';
import { onBucket } from '../../s3/service/bucket-settings.ts';
import { invalidRequest } from '../../contracts/s3-errors.ts';
import { resultHandlers, type ServiceParts } from '../../s3/service/handler.ts';
import type { WebhookAdmin } from './webhook-admin.ts';

export const webhookOperations = (parts: ServiceParts, admin: WebhookAdmin) => ({
  ...resultHandlers({
    AdminAddWebhook: (request, call) => {
      if (request.secret === undefined) refuseIdempotencyKey(call);
      return admin.add(request);
    },
    AdminSetWebhook: (request, call) => {
      if (request.rotate_secret === true) refuseIdempotencyKey(call);
      return admin.set(request);
    },
    AdminListWebhooks: () => admin.list(),
    AdminAcknowledgeLostEvents: () => admin.acknowledge(),
    AdminRemoveWebhook: (request) => admin.remove(request),
    AdminTestWebhook: (request) => admin.test(request),
    AdminDiscardWebhookEvents: (request) => admin.discard(request),
  }),
  ...onBucket(parts, {
    ListBucketWebhooks: ({ account }) => admin.listFor(account),
  }),
});

/** Replies to idempotent requests are stored in a stream, and a secret must not be. */
function refuseIdempotencyKey({ context }: OperationCall): void {
  if (context.idempotencyKey !== undefined)
    throw invalidRequest(
      'Generating a signing secret does not accept an idempotency key. Give the secret instead.',
    );
}
