// Handles the operations on webhooks by delegating to src/features/webhooks/.

import type { OperationName, ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import type { OperationCall } from '../../../net/bus/rpc/operation.ts';
import { onBucket } from '../bucket-settings.ts';
import { invalidRequest, resultHandlers, type ServiceParts } from '../handler.ts';

type Answer<Name extends OperationName> = (request: RequestOf<Name>) => Promise<ReplyOf<Name>>;

interface WebhookService {
  readonly add: Answer<'AdminAddWebhook'>;
  readonly set: Answer<'AdminSetWebhook'>;
  readonly remove: Answer<'AdminRemoveWebhook'>;
  readonly test: Answer<'AdminTestWebhook'>;
  readonly discard: Answer<'AdminDiscardWebhookEvents'>;
  readonly list: () => Promise<ReplyOf<'AdminListWebhooks'>>;
  /** These two answer from the local view, which has passed the barrier of the request. */
  readonly listFor: (account: string) => Promise<ReplyOf<'ListBucketWebhooks'>>;
  readonly arnsFor: (account: string) => readonly string[];
}

export interface WebhookSource {
  /** Absent in a service that is not part of a cluster. */
  readonly webhooks?: WebhookService;
  readonly isFinalized?: () => boolean;
  /** `[s3] validate_notifications`. */
  readonly validateNotifications?: 'always' | 'with-webhooks' | 'never';
}

export const webhookOperations = (parts: ServiceParts & WebhookSource) => ({
  ...resultHandlers({
    AdminAddWebhook: (request, call) => {
      if (request.secret === undefined) refuseIdempotencyKey(call);
      return serviceOf(parts).add(request);
    },
    AdminSetWebhook: (request, call) => {
      if (request.rotate_secret === true) refuseIdempotencyKey(call);
      return serviceOf(parts).set(request);
    },
    AdminListWebhooks: () => serviceOf(parts).list(),
    AdminRemoveWebhook: (request) => serviceOf(parts).remove(request),
    AdminTestWebhook: (request) => serviceOf(parts).test(request),
    AdminDiscardWebhookEvents: (request) => serviceOf(parts).discard(request),
  }),
  ...onBucket(parts, {
    ListBucketWebhooks: ({ account }) => parts.webhooks?.listFor(account) ?? { Webhooks: [] },
  }),
});

/** Replies to idempotent requests are stored in a stream, and a secret must not be. */
function refuseIdempotencyKey({ context }: OperationCall): void {
  if (context.idempotencyKey !== undefined)
    throw invalidRequest(
      'Generating a signing secret does not accept an idempotency key. Give the secret instead.',
    );
}

function serviceOf({ webhooks }: WebhookSource): WebhookService {
  if (webhooks === undefined) throw invalidRequest('This service has no webhooks.');
  return webhooks;
}
