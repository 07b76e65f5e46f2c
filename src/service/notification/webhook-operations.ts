// Handles the operations on webhooks by delegating to src/webhooks/, and checks the webhook ARNs of a
// notification configuration.

import type { NotificationSettings } from '../../contracts/bucket-settings.ts';
import type { OperationName, ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { invalidArgument } from '../../contracts/s3-errors.ts';
import { isWebhookTarget } from '../../contracts/webhooks.ts';
import type { OperationCall } from '../../bus/rpc/operation.ts';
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

/** The refusal is the same for a webhook that does not exist and for one of another account. */
export function requireUsableWebhooks(
  { webhooks }: WebhookSource,
  account: string,
  notification: NotificationSettings,
): void {
  const {
    TopicConfigurations = [],
    QueueConfigurations = [],
    LambdaFunctionConfigurations = [],
  } = notification;
  const misplaced = LambdaFunctionConfigurations.map((one) => one.LambdaFunctionArn).find(isWebhookTarget);
  if (misplaced !== undefined)
    throw invalidArgument('A webhook belongs in a queue or topic configuration.', 'ARN', misplaced);
  const usable = webhooks?.arnsFor(account) ?? [];
  const arns = [
    ...TopicConfigurations.map((one) => one.TopicArn),
    ...QueueConfigurations.map((one) => one.QueueArn),
  ];
  const unknown = arns.find((arn) => isWebhookTarget(arn) && !usable.includes(arn));
  if (unknown === undefined) return;
  const remedy =
    usable.length === 0
      ? 'An operator registers one with `predastore webhook add`.'
      : `It may use ${usable.join(', ')}.`;
  throw invalidArgument(
    `No webhook with this ARN is registered for the bucket's account. ${remedy}`,
    'ARN',
    unknown,
  );
}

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
