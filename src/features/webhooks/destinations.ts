// Decides which webhook each destination of a notification configuration selects, and refuses destinations
// that would receive nothing.
//
// Invariants:
//  1. An SQS, SNS or MinIO ARN selects its webhook when it is added, and the choice is stored with it.
//  2. A destination that the bucket already has, with the same id and ARN, stays what it is. Earlier releases
//     stored such ARNs without effect, and tools send the whole configuration again for every change. Neither
//     an upgrade nor a new webhook therefore starts to send events that went nowhere.
//  3. A refusal is the same for a webhook that does not exist and for one of another account.

import type { NotificationSettings } from '../../contracts/bucket-settings.ts';
import { queuesAndTopicsOf, unreachableOf } from '../../contracts/event-types.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { invalidArgument } from '../../contracts/s3-errors.ts';
import { isWebhookTarget, webhookArn, webhookNameOf } from '../../contracts/webhooks.ts';

const AWS_ARN = /^arn:aws:(?:sqs|sns):(?<region>[^:]*):(?<account>[^:]*):(?<name>[^:]+)$/;
const MINIO_ARN = /^arn:minio:sqs:(?<region>[^:]*):(?<name>[^:]+):webhook$/;

export interface WebhookSource {
  /** Answers from the local view, which has passed the barrier of the request. */
  readonly webhooks: { arnsFor(account: string): readonly string[] };
}

/** Returns the configuration to store. */
export function withWebhooks(
  { webhooks }: WebhookSource,
  bucket: BucketRecord,
  given: NotificationSettings,
): NotificationSettings {
  const usable = webhooks.arnsFor(bucket.account);
  const stored = queuesAndTopicsOf(bucket.settings?.notification);
  const selected = (Id: string, arn: string): { readonly webhook?: string } => {
    const before = stored.find((one) => one.Id === Id && one.arn === arn);
    const name = before === undefined ? nameInStandardArn(arn, bucket) : before.webhook;
    if (name === undefined || isWebhookTarget(arn)) return {};
    const isUsable = usable.includes(webhookArn(name));
    return isUsable || before !== undefined ? { webhook: name } : {};
  };
  const { TopicConfigurations: topics, QueueConfigurations: queues } = given;
  return {
    ...given,
    ...(topics && {
      TopicConfigurations: topics.map((one) => ({ ...one, ...selected(one.Id, one.TopicArn) })),
    }),
    ...(queues && {
      QueueConfigurations: queues.map((one) => ({ ...one, ...selected(one.Id, one.QueueArn) })),
    }),
  };
}

/** An ARN of another region or account names a queue elsewhere. */
function nameInStandardArn(arn: string, bucket: BucketRecord): string | undefined {
  const { region = '', account = '', name } = (AWS_ARN.exec(arn) ?? MINIO_ARN.exec(arn))?.groups ?? {};
  return ['', bucket.region].includes(region) && ['', bucket.account].includes(account) ? name : undefined;
}

/** `skipsValidation` is AWS's header. It does not excuse an ARN of the store's own that names no webhook. */
export function requireReachable(
  source: WebhookSource,
  bucket: BucketRecord,
  notification: NotificationSettings,
  skipsValidation: boolean,
): void {
  const usable = source.webhooks.arnsFor(bucket.account);
  requireOwnArns(notification, usable);
  if (skipsValidation) return;
  const stored = unreachableOf(bucket.settings?.notification);
  const added = unreachableOf(notification).find(
    ({ Id, arn }) => !stored.some((one) => one.Id === Id && one.arn === arn),
  );
  if (added === undefined) return;
  const remedy = remedyOf(
    usable.map((arn) => `arn:aws:sqs:${bucket.region}:${bucket.account}:${webhookNameOf(arn) ?? ''}`),
  );
  throw invalidArgument(
    `Unable to validate the following destination configurations: ${added.arn} is no webhook of the bucket's account, and would receive no events. ${remedy}`,
    'ARN',
    added.arn,
  );
}

function requireOwnArns(notification: NotificationSettings, usable: readonly string[]): void {
  const { LambdaFunctionConfigurations: functions = [] } = notification;
  const misplaced = functions.map((one) => one.LambdaFunctionArn).find(isWebhookTarget);
  if (misplaced !== undefined)
    throw invalidArgument('A webhook belongs in a queue or topic configuration.', 'ARN', misplaced);
  const unknown = queuesAndTopicsOf(notification).find(
    ({ arn }) => isWebhookTarget(arn) && !usable.includes(arn),
  );
  if (unknown === undefined) return;
  throw invalidArgument(
    `No webhook with this ARN is registered for the bucket's account. ${remedyOf(usable)}`,
    'ARN',
    unknown.arn,
  );
}

function remedyOf(usable: readonly string[]): string {
  return usable.length === 0
    ? 'An operator registers one with `predastore webhook add`.'
    : `It may use ${usable.join(', ')}.`;
}
