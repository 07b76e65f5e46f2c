// An upper bound of what the usage rows lack: the records that were delivered to the view and wait for its
// next transaction (view/view-writer.ts). Each counts in full, whatever it replaces. That also covers
// what snapshots retain: a replaced record was counted before, and an archived one is written again.
//
// Nothing is computed until a quota is checked, and only the records of that bucket or account are decoded.

import type { TailMessage } from '../../net/bus/jetstream/stream-session.ts';
import { undefinedOn } from '../../base/core/errors.ts';
import { decodePart, decodeSummary } from '../records/record-codec.ts';
import { parseSubject, type RecordName } from '../subjects.ts';
import type { ViewWriter } from '../view/view-writer.ts';
import type { View } from '../view/view.ts';
import { NO_CHARGE, objectCharge, partCharge, plus, UPLOAD_CHARGE, type Charge } from '../records/charge.ts';

export type UnwrittenMessages = Pick<ViewWriter, 'transactions' | 'unwrittenAfter'>;

interface UnwrittenRecord {
  readonly kind: RecordName['kind'];
  readonly payload: TailMessage['payload'];
}

interface Sum {
  total: Charge;
  /** Not yet in `total`. */
  readonly records: UnwrittenRecord[];
}

export class UnwrittenUsage {
  readonly #view: View;
  readonly #writer: UnwrittenMessages;
  readonly #buckets = new Map<string, Sum>();
  readonly #accounts = new Map<string, Sum>();
  #transactions = 0;
  /** The sequence of the last message that the sums have. */
  #seenTo = 0;

  constructor(view: View, writer: UnwrittenMessages) {
    this.#view = view;
    this.#writer = writer;
  }

  ofBucket(bucketId: string): Charge {
    this.#refresh();
    return totalOf(this.#buckets.get(bucketId));
  }

  ofAccount(account: string): Charge {
    this.#refresh();
    return totalOf(this.#accounts.get(account));
  }

  #refresh(): void {
    if (this.#transactions !== this.#writer.transactions) {
      this.#transactions = this.#writer.transactions;
      this.#seenTo = 0;
      this.#buckets.clear();
      this.#accounts.clear();
    }
    for (const { subject, payload, sequence } of this.#writer.unwrittenAfter(this.#seenTo)) {
      this.#seenTo = sequence;
      const name = parseSubject(subject);
      if (payload.length === 0 || !('bucketId' in name)) continue;
      const record = { kind: name.kind, payload };
      add(this.#buckets, name.bucketId, record);
      const account = this.#view.decoded.buckets.named(name.bucketId)?.record.account;
      if (account !== undefined) add(this.#accounts, account, record);
    }
  }
}

function add(sums: Map<string, Sum>, id: string, record: UnwrittenRecord): void {
  const sum = sums.get(id);
  if (sum === undefined) sums.set(id, { total: NO_CHARGE, records: [record] });
  else sum.records.push(record);
}

function totalOf(sum: Sum | undefined): Charge {
  if (sum === undefined) return NO_CHARGE;
  for (const record of sum.records.splice(0)) sum.total = plus(sum.total, chargeOf(record));
  return sum.total;
}

function chargeOf({ kind, payload }: UnwrittenRecord): Charge {
  if (kind === 'upload') return UPLOAD_CHARGE;
  // The view reports an unreadable record when it applies it, and does not count it either.
  return (
    undefinedOn('metadata-corrupt', () =>
      kind === 'part' ? partCharge(decodePart(payload).size) : objectCharge(decodeSummary(payload)),
    ) ?? NO_CHARGE
  );
}
