// The webhooks that are stored in the metadata, their ARNs, and the limits on them.

import { count, fields, list, text, type TypeOf } from './stored-fields.ts';

/** Webhooks of one cluster. Each has its own connections. */
export const WEBHOOKS_MAX = 100;
export const WEBHOOK_ACCOUNTS_MAX = 1_000;
export const WEBHOOK_CA_BYTES_MAX = 32 * 1024;
/** The current signing secret and the old ones that still sign. */
export const WEBHOOK_SECRETS_MAX = 3;
/** Undelivered events of one webhook. Above it, the account with the most events loses its oldest. */
export const WEBHOOK_BACKLOG_EVENTS_MAX = 100_000;
/** How many targets without a usable webhook a list names. */
export const UNUSABLE_TARGETS_MAX = 100;

const ARN_NAMESPACE = 'arn:predastore:webhook:';
const ARN_PREFIX = `${ARN_NAMESPACE}::`;

export const webhookFields = fields(
  {
    name: text,
    /** Random. It names the backlog, so a new webhook never receives the events of a removed one. */
    id: text,
    url: text,
    /** The accounts whose buckets may use it; `*` stands for all. */
    accounts: list(text),
    /** Signing secrets, the newest first, each encrypted with `SecretCipher`. */
    secrets: list(text),
  },
  {
    ca: text,
    /** The bearer token, encrypted with `SecretCipher`. */
    token: text,
    /**
     * An open request to discard events, by the last message of the backlog that it covers. The time keeps
     * it from applying to a new stream that reuses the sequences.
     */
    discard: fields({ sequence: count, storedMs: count }, { account: text }),
  },
);
export type WebhookRecord = TypeOf<typeof webhookFields> & { readonly v: 1 };

export function webhookArn(name: string): string {
  return `${ARN_PREFIX}${name}`;
}

/** Whether an ARN is in the namespace of webhooks, even if it is malformed or names none. */
export function isWebhookTarget(arn: string): boolean {
  return arn.startsWith(ARN_NAMESPACE);
}

export function webhookNameOf(arn: string): string | undefined {
  return arn.startsWith(ARN_PREFIX) ? arn.slice(ARN_PREFIX.length) : undefined;
}

export function allowsAccount({ accounts }: WebhookRecord, account: string): boolean {
  return accounts.includes(account) || accounts.includes('*');
}
