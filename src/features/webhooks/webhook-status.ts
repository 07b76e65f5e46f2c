// Stores what the dispatcher has observed of each webhook in the KV bucket `s3_events`, where every node can
// read it and the next dispatcher continues it. Only the dispatcher writes a status.

import type { KvBucket } from '../../net/bus/jetstream/kv-bucket.ts';
import { anyFields, count, fields, list, parsed, text, type TypeOf } from '../../contracts/stored-fields.ts';

const VERSION = 1;
/** A value of the KV bucket has at most 4 KiB. */
const ACCOUNTS_MAX = 100;

export type DropReason = 'overflow' | 'not-allowed' | 'discarded';
export const DROP_REASONS: readonly DropReason[] = ['overflow', 'not-allowed', 'discarded'];

const statusFields = fields(
  {
    dropped: count,
    /**
     * The dropped events of each account as `<account>:<count>`; the account with the latest drop comes last.
     */
    droppedBy: list(text),
  },
  {
    lastDropMs: count,
    lastDropReason: text,
    lastDeliveryMs: count,
    failure: text,
    /** The backlog, and the creation time of the stream that has it. From cluster version 6 on. */
    waiting: fields({ events: count, stream: text }, {}),
  },
);
export type WebhookStatus = TypeOf<typeof statusFields>;

const NO_STATUS: WebhookStatus = { dropped: 0, droppedBy: [] };

export interface Drop {
  readonly account: string;
  readonly events: number;
  readonly reason: DropReason;
  readonly atMs: number;
}

export function droppedByAccount({ droppedBy }: WebhookStatus): Map<string, number> {
  const pairs = droppedBy.map((entry) => entry.split(':'));
  return new Map(pairs.map(([account = '', events]) => [account, Number(events)]));
}

export function withDrop(status: WebhookStatus, { account, events, reason, atMs }: Drop): WebhookStatus {
  const total = (droppedByAccount(status).get(account) ?? 0) + events;
  const others = status.droppedBy.filter((entry) => !entry.startsWith(`${account}:`));
  return {
    ...status,
    dropped: status.dropped + events,
    droppedBy: [...others, `${account}:${total}`].slice(-ACCOUNTS_MAX),
    lastDropMs: atMs,
    lastDropReason: reason,
  };
}

export class StatusStore {
  readonly #values: Pick<KvBucket, 'read' | 'write'>;

  constructor(values: Pick<KvBucket, 'read' | 'write'>) {
    this.#values = values;
  }

  async read(webhookId: string): Promise<WebhookStatus> {
    return decode((await this.#values.read(keyOf(webhookId)))?.payload) ?? NO_STATUS;
  }

  /** Undefined deletes the status. Resolves with false if another node wrote it at the same time. */
  async write(webhookId: string, status: WebhookStatus | undefined): Promise<boolean> {
    const key = keyOf(webhookId);
    const last = await this.#values.read(key);
    if (last === undefined && status === undefined) return true;
    const value = status && Buffer.from(JSON.stringify({ v: VERSION, ...status }));
    return (
      (await this.#values.write({ key, value, expectedSequence: last?.sequence ?? 0 })).kind === 'written'
    );
  }
}

function keyOf(webhookId: string): string {
  return `webhook-status.${webhookId}`;
}

/** Undefined if the value is deleted, damaged or of another version. The counts then start again. */
function decode(payload: Uint8Array | undefined): WebhookStatus | undefined {
  const { v, ...status } = parsed(anyFields, payload) ?? {};
  return v === VERSION && statusFields(status) === undefined ? (status as WebhookStatus) : undefined;
}
