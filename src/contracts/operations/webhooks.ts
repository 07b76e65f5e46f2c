// Declares the operations by which operators manage webhooks, and the one that lists them for a tenant.

import { singleAction } from '../admin-actions.ts';
import { operation } from '../declaration.ts';
import { LOSS_CAUSES } from '../lost-events.ts';
import { ofBucket } from '../members.ts';
import { flag, integer, list, object, oneOf, text } from '../shape.ts';
import { UNUSABLE_TARGETS_MAX, WEBHOOK_ACCOUNTS_MAX, WEBHOOK_CA_BYTES_MAX } from '../webhooks.ts';
import { BUCKET_ERRORS } from './shared.ts';

const COUNT = Number.MAX_SAFE_INTEGER;
/** Above WEBHOOKS_MAX, which concurrent requests can exceed slightly. */
const LISTED_MAX = 1_000;
const CHANGE_ERRORS = ['InsufficientStorage', 'InvalidRequest', 'ServiceUnavailable'] as const;

const name = text([1, 63], 'Letters, digits, `-` and `_`.', '^[A-Za-z0-9][A-Za-z0-9_-]*$');
const arn = text(128, 'The topic or queue ARN that selects it in a notification configuration.');
const url = text([1, 2048], 'The `https` or `http` URL that events are posted to.');
const account = text(12, 'An account.', '^\\d{12}$');
const accounts = list(
  WEBHOOK_ACCOUNTS_MAX,
  text(12, 'An account, or `*` for all.', '^(\\d{12}|\\*)$'),
  'The accounts whose buckets may use it.',
);
const options = {
  secret: text([1, 128], 'A signing secret: `whsec_` and the base64 of 24 to 64 bytes.').optional(),
  bearer_token: text([1, 4096], 'Sent as `Authorization: Bearer`.').optional(),
  ca: text(
    [1, WEBHOOK_CA_BYTES_MAX],
    'CA certificates in PEM format; by default those of the system.',
  ).optional(),
};
const settings = {
  name,
  arn,
  url,
  accounts,
  secrets: integer(100, 'How many secrets sign each request; more than one during a rotation.'),
  has_bearer_token: flag('Whether requests carry a bearer token.'),
  has_ca: flag('Whether it has its own CA certificates.'),
};
const changed = {
  ...settings,
  secret: text(128, 'The signing secret, if this request generated it. It is never shown again.').optional(),
};
const counts = {
  backlog: integer(COUNT, 'Events that wait for delivery.'),
  dropped: integer(COUNT, 'Events that were given up.'),
};
const time = (about: string) => text(32, about).optional();
const losses = (about: string) =>
  list(
    100,
    object({
      cause: text(32, `One of ${LOSS_CAUSES.map((cause) => `\`${cause}\``).join(', ')}; more may be added.`),
      count: integer(
        COUNT,
        'Events; changes for `truncated` and `unreadable`, and recoveries for `recovery`. A failover can count some twice.',
      ),
      last: text(32, 'When it was last increased.'),
    }),
    about,
  );

export const adminAddWebhook = operation('AdminAddWebhook', {
  kind: 'change',
  about: 'Registers an HTTP endpoint for bucket events. Without `secret` it generates one.',
  subject: 's3.admin.addwebhook',
  errors: CHANGE_ERRORS,
  request: { name, url, accounts, ...options },
  reply: changed,
});

export const adminSetWebhook = operation('AdminSetWebhook', {
  kind: 'change',
  about:
    'Changes the named settings of a webhook, and retries its waiting events at once. After a new secret is set, the old ones also sign until they are unset.',
  subject: 's3.admin.setwebhook',
  errors: CHANGE_ERRORS,
  request: {
    name,
    url: url.optional(),
    accounts: accounts.optional(),
    ...options,
    rotate_secret: flag('Generates a new signing secret.').optional(),
    unset: list(3, oneOf(['bearer_token', 'ca', 'old_secrets']), 'Settings to remove.').optional(),
  },
  reply: changed,
});

export const adminListWebhooks = operation('AdminListWebhooks', {
  kind: 'read',
  about: 'Lists the webhooks with their backlogs and failures, and the bucket events that were lost.',
  subject: 's3.admin.listwebhooks',
  errors: ['ServiceUnavailable'],
  request: {},
  reply: {
    webhooks: list(
      LISTED_MAX,
      object({
        ...settings,
        ...counts,
        oldest_event: time('When the oldest waiting event entered the backlog.'),
        last_delivery: time('When the endpoint last accepted an event.'),
        failure: text(1024, 'The last failure, while an event waits for a retry.').optional(),
        held: flag('Its events wait for the review of a recovery; absent if they do not.').optional(),
        last_drop: time('When events were last dropped.'),
        last_drop_reason: text(32, '`overflow`, `not-allowed` or `discarded`.').optional(),
        by_account: list(
          100_000,
          object({ account: text(64, 'An account.'), ...counts }),
          'Accounts with waiting events, and the 100 that lost events most recently.',
        ),
      }),
      'In name order.',
    ),
    unchecked_changes: integer(
      COUNT,
      'The newest metadata changes, whose events may not have entered a backlog yet.',
    ).optional(),
    unchecked_seconds: integer(
      COUNT,
      'How long the oldest of them has waited since the answering node started; absent if none waits or no bucket sends events.',
    ).optional(),
    lost_events: losses(
      'What was lost since the last acknowledgement, also of NATS targets. Absent below cluster version 6.',
    ).optional(),
    unusable_targets: list(
      UNUSABLE_TARGETS_MAX,
      object({
        bucket: text(255, 'The bucket.'),
        account: text(64, 'Its account.'),
        webhook: text(2048, 'The name that its notification configuration selects.'),
        cause: text(32, '`no-webhook` or `not-allowed`.'),
      }),
      'The first buckets that name a webhook which they cannot use; absent if there are none.',
    ).optional(),
  },
});

export const adminRemoveWebhook = operation('AdminRemoveWebhook', {
  kind: 'change',
  withdrawsAccess: true,
  about: 'Removes a webhook and its backlog. Notification configurations that name it receive nothing.',
  subject: 's3.admin.removewebhook',
  errors: CHANGE_ERRORS,
  request: { name },
  reply: { discarded: integer(COUNT, 'Events that were waiting.') },
});

export const adminTestWebhook = operation('AdminTestWebhook', {
  kind: 'change',
  about: "Posts AWS's `s3:TestEvent` to a webhook once, signed like any event, from the node that answers.",
  subject: 's3.admin.testwebhook',
  errors: ['InvalidRequest', 'ServiceUnavailable'],
  actions: singleAction('test', 'read'),
  request: { name },
  reply: {
    delivered: flag('Whether the endpoint answered with a 2xx status.'),
    failure: text(1024, 'Why it failed; absent if it did not.').optional(),
  },
});

export const adminDiscardWebhookEvents = operation('AdminDiscardWebhookEvents', {
  kind: 'change',
  about: 'Drops the events that wait for a webhook, and answers when they are gone.',
  subject: 's3.admin.discardwebhookevents',
  errors: CHANGE_ERRORS,
  request: { name, account: account.optional() },
  reply: { discarded: integer(COUNT, 'Events that were waiting.') },
});

export const adminAcknowledgeLostEvents = operation('AdminAcknowledgeLostEvents', {
  kind: 'change',
  about: 'Clears the count of lost bucket events, which ends the finding `events-lost`.',
  subject: 's3.admin.acknowledgelostevents',
  errors: ['ServiceUnavailable'],
  request: {},
  reply: { lost_events: losses('What it has cleared.') },
});

export const listBucketWebhooks = operation('ListBucketWebhooks', {
  kind: 'read',
  about: 'Lists the webhooks that the notification configuration of a bucket may name.',
  support: { remark: 'an extension: `GET /BUCKET?webhooks`' },
  http: 'GET bucket?webhooks',
  action: 's3:PutBucketNotification',
  errors: BUCKET_ERRORS,
  replyDocument: 'ListBucketWebhooksResult',
  request: ofBucket,
  reply: {
    Webhooks: list(
      LISTED_MAX,
      object({
        Name: name,
        Arn: arn,
        Backlog: integer(COUNT, "Events of the bucket's account that wait for delivery."),
        Dropped: integer(COUNT, "Events of the bucket's account that were given up."),
      }),
      'In name order.',
    ).wrapping('Webhook'),
  },
});
