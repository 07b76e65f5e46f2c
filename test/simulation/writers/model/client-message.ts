// Converts messages between the form of the NATS client and the form in which a simulated stream stores them.

import { headers as newHeaders, type MsgHdrs } from '@nats-io/transport-node';
import type { Published } from '../../cluster/nats/message.ts';

export interface ClientMessage {
  readonly subject: string;
  readonly payload: Buffer;
  readonly headers: MsgHdrs | undefined;
}

export function toStored({ subject, payload, headers }: ClientMessage): Published {
  const lines = headers?.keys().flatMap((key) => headers.values(key).map((value) => `${key}: ${value}\r\n`));
  const block = lines === undefined ? '' : `NATS/1.0\r\n${lines.join('')}\r\n`;
  return { subject, payload: payload.toString('latin1'), headers: block };
}

export function fromStored({ subject, payload, headers: block }: Published): ClientMessage {
  const headers = block === '' ? undefined : newHeaders();
  for (const [, key, value] of block.matchAll(/^([^:\r\n]+): (.*)\r$/gm)) headers?.append(key!, value!);
  return { subject, payload: Buffer.from(payload, 'latin1'), headers };
}
