// Signs requests as the Standard Webhooks specification describes (https://www.standardwebhooks.com), and
// generates and checks signing secrets.

import { createHmac } from 'node:crypto';
import type { Random } from '../../base/platform/random.ts';

const SECRET_PREFIX = 'whsec_';
const SECRET_BYTES = { least: 24, generated: 32, most: 64 } as const;

export interface WebhookMessage {
  /** The same in every attempt. */
  readonly id: string;
  readonly body: string;
}

export function generateSecret(random: Random): string {
  return SECRET_PREFIX + random.bytes(SECRET_BYTES.generated).toString('base64');
}

export function isSecret(text: string): boolean {
  const key = keyOf(text);
  const hasValidLength = key.length >= SECRET_BYTES.least && key.length <= SECRET_BYTES.most;
  return hasValidLength && text === SECRET_PREFIX + key.toString('base64');
}

/** The headers of one attempt, with one signature for each secret. */
export function signatureHeaders(
  { id, body }: WebhookMessage,
  secrets: readonly string[],
  nowMs: number,
): Readonly<Record<string, string>> {
  const timestamp = String(Math.floor(nowMs / 1000));
  const sign = (secret: string): string =>
    createHmac('sha256', keyOf(secret)).update(`${id}.${timestamp}.${body}`).digest('base64');
  return {
    'webhook-id': id,
    'webhook-timestamp': timestamp,
    'webhook-signature': secrets.map((secret) => `v1,${sign(secret)}`).join(' '),
  };
}

function keyOf(secret: string): Buffer {
  return Buffer.from(secret.slice(SECRET_PREFIX.length), 'base64');
}
