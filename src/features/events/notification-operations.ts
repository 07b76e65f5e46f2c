// Handles a bucket's event notifications, which are validated as on AWS. An empty configuration disables
// them, and reading an empty one is not an error.

import { createHash } from 'node:crypto';
import { unescape } from 'node:querystring';
import { requireListing } from '../../s3/service/access/sent-keys.ts';
import { onBucket, storeSetting } from '../../s3/service/bucket-settings.ts';
import type { ServiceParts } from '../../s3/service/handler.ts';
import type { NotificationFilter, NotificationSettings } from '../../contracts/bucket-settings.ts';
import { invalidArgument, malformedXml } from '../../contracts/s3-errors.ts';
import { queuesAndTopicsOf } from '../../contracts/event-types.ts';
import { NOTIFICATIONS_MAX, RULE_ID_CHARACTERS_MAX } from '../../base/core/limits.ts';
import type { RequestOf } from '../../contracts/operations.ts';
import { requireReachable, withWebhooks, type WebhookSource } from '../webhooks/destinations.ts';

export const notificationOperations = (parts: ServiceParts & WebhookSource) =>
  onBucket(parts, {
    GetBucketNotificationConfiguration: ({ settings }) => {
      const stored = settings?.notification ?? {};
      const { TopicConfigurations: topics, QueueConfigurations: queues, EventBridgeConfiguration } = stored;
      return {
        ...stored,
        ...(topics && { TopicConfigurations: topics.map(({ webhook: _selected, ...topic }) => topic) }),
        ...(queues && { QueueConfigurations: queues.map(({ webhook: _selected, ...queue }) => queue) }),
        ...(EventBridgeConfiguration && { EventBridgeConfiguration: {} }),
      };
    },
    PutBucketNotificationConfiguration: async (bucket, request, call) => {
      const notification = withWebhooks(
        parts,
        bucket,
        checkedNotification(request.NotificationConfiguration),
      );
      requireReachable(parts, bucket, notification, request.SkipDestinationValidation === true);
      for (const prefix of webhookPrefixesOf(notification))
        await requireListing(parts, call, bucket, { sender: 'A webhook target', prefix });
      const isEmpty = Object.keys(notification).length === 0;
      return storeSetting(parts, bucket, 'notification', isEmpty ? undefined : notification);
    },
  });

type GivenNotification = RequestOf<'PutBucketNotificationConfiguration'>['NotificationConfiguration'];
type GivenTarget = Omit<NonNullable<GivenNotification['TopicConfigurations']>[number], 'TopicArn'>;
type Named<T> = T & { readonly Id: string };

/** AWS's event families and their events. A family followed by `*` selects all of its events. */
const EVENT_FAMILIES: Readonly<Record<string, readonly string[]>> = {
  ObjectCreated: ['Put', 'Post', 'Copy', 'CompleteMultipartUpload'],
  ObjectRemoved: ['Delete', 'DeleteMarkerCreated'],
  ObjectRestore: ['Post', 'Completed', 'Delete'],
  Replication: [
    'OperationFailedReplication',
    'OperationNotTracked',
    'OperationMissedThreshold',
    'OperationReplicatedAfterThreshold',
  ],
  LifecycleExpiration: ['Delete', 'DeleteMarkerCreated'],
  ObjectTagging: ['Put', 'Delete'],
};
const SINGLE_EVENTS: ReadonlySet<string> = new Set([
  's3:ReducedRedundancyLostObject',
  's3:LifecycleTransition',
  's3:IntelligentTiering',
  's3:ObjectAcl:Put',
]);
/** `mc event add` asks for MinIO's reads by default. They are accepted beside other events. */
const MINIO_READS = 's3:ObjectAccessed:*';
const EVENT = /^s3:([A-Za-z]+):([A-Za-z]+|\*)$/;

/** Validates the configuration and assigns missing ids. Throws AWS's errors. */
function checkedNotification(given: GivenNotification): NotificationSettings {
  const topics = named(given.TopicConfigurations, ({ TopicArn }) => TopicArn);
  const queues = named(given.QueueConfigurations, ({ QueueArn }) => QueueArn);
  const functions = named(given.LambdaFunctionConfigurations, ({ LambdaFunctionArn }) => LambdaFunctionArn);
  const all = [...topics, ...queues, ...functions];
  if (all.length > NOTIFICATIONS_MAX)
    throw invalidArgument(
      `A bucket has at most ${NOTIFICATIONS_MAX} notification configurations.`,
      'Configurations',
    );
  if (new Set(all.map(({ Id }) => Id)).size < all.length)
    throw invalidArgument('Same ID used for multiple configurations. IDs must be unique', 'Id');
  requireNoOverlap(all);
  return {
    ...(topics.length === 0 ? {} : { TopicConfigurations: topics }),
    ...(queues.length === 0 ? {} : { QueueConfigurations: queues }),
    ...(functions.length === 0 ? {} : { LambdaFunctionConfigurations: functions }),
    ...(given.EventBridgeConfiguration === undefined ? {} : { EventBridgeConfiguration: {} }),
  };
}

function named<T extends GivenTarget>(
  targets: readonly T[] | undefined,
  destinationOf: (target: T) => string,
): readonly Named<T>[] {
  return (targets ?? []).map((target) => {
    checkTarget(target, destinationOf(target));
    return { ...target, Id: target.Id ?? idOf(target) };
  });
}

function checkTarget(target: GivenTarget, destination: string): void {
  if (!/^arn:[^:]+:[^:]+:/.test(destination))
    throw invalidArgument('The ARN could not be parsed', 'ARN', destination);
  if ((target.Id?.length ?? 0) > RULE_ID_CHARACTERS_MAX)
    throw invalidArgument(`ID length should not exceed allowed limit of ${RULE_ID_CHARACTERS_MAX}`, 'Id');
  if (target.Events.length === 0) throw malformedXml('Add an Event to each configuration.');
  const hasKnown = target.Events.some(isEvent);
  const unknown = target.Events.find((event) => !isEvent(event) && !(hasKnown && event === MINIO_READS));
  if (unknown !== undefined)
    throw invalidArgument('A specified event is not supported for notifications.', 'Event', unknown);
  checkFilter(target);
}

function checkFilter(target: GivenTarget): void {
  const names = new Set<string>();
  for (const { Name } of target.Filter?.Key?.FilterRules ?? []) {
    const name = Name.toLowerCase();
    if (name !== 'prefix' && name !== 'suffix')
      throw invalidArgument('filter rule name must be either prefix or suffix', 'FilterRule.Name', Name);
    if (names.has(name))
      throw invalidArgument(
        `Cannot specify more than one ${name} rule in a filter.`,
        'FilterRule.Name',
        Name,
      );
    names.add(name);
  }
}

function isEvent(event: string): boolean {
  if (SINGLE_EVENTS.has(event)) return true;
  const [, family = '', kind = ''] = EVENT.exec(event) ?? [];
  if (!Object.hasOwn(EVENT_FAMILIES, family)) return false;
  return kind === '*' || EVENT_FAMILIES[family]?.includes(kind) === true;
}

/** AWS refuses two destinations for one event of one object. */
function requireNoOverlap(targets: readonly GivenTarget[]): void {
  for (const [at, one] of targets.entries()) {
    for (const other of targets.slice(at + 1)) {
      const shared = one.Events.some((a) => other.Events.some((b) => sharesEvents(a, b)));
      if (!shared || !sharesKeys(one, other)) continue;
      throw invalidArgument(
        'Configurations overlap. Configurations on the same bucket cannot share a common event type.',
        'Configurations',
      );
    }
  }
}

function sharesEvents(a: string, b: string): boolean {
  if (a === b) return true;
  const family = a.slice(0, a.lastIndexOf(':'));
  return b.slice(0, b.lastIndexOf(':')) === family && (a.endsWith('*') || b.endsWith('*'));
}

/** Whether a key can match both filters: one prefix starts the other, and one suffix ends the other. */
function sharesKeys(a: GivenTarget, b: GivenTarget): boolean {
  const [prefixA, prefixB] = [ruleOf(a, 'prefix'), ruleOf(b, 'prefix')];
  const [suffixA, suffixB] = [ruleOf(a, 'suffix'), ruleOf(b, 'suffix')];
  return (
    (prefixA.startsWith(prefixB) || prefixB.startsWith(prefixA)) &&
    (suffixA.endsWith(suffixB) || suffixB.endsWith(suffixA))
  );
}

function ruleOf({ Filter }: { readonly Filter?: NotificationFilter }, name: string): string {
  return Filter?.Key?.FilterRules?.find((rule) => rule.Name.toLowerCase() === name)?.Value ?? '';
}

/** The prefixes of the keys that webhooks would receive. A filter matches both literally and URL-decoded. */
function webhookPrefixesOf(notification: NotificationSettings): ReadonlySet<string> {
  const prefixes = queuesAndTopicsOf(notification)
    .filter(({ webhook }) => webhook !== undefined)
    .map((target) => ruleOf(target, 'prefix'));
  return new Set(prefixes.flatMap((prefix) => [prefix, unescape(prefix.replaceAll('+', ' '))]));
}

/** The id is deterministic, so that a repeated request changes nothing. */
function idOf(target: GivenTarget): string {
  return createHash('sha256').update(JSON.stringify(target)).digest('base64url').slice(0, 32);
}
