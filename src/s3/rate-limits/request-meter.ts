// Charges one request and its bytes to the limits that apply to it.
//
// An account pays for its own requests, in any bucket. A bucket pays for the requests that it has authorized.
// Only the owner uses up the owner's allowance. A bucket has two more of the same size: one for all other
// accounts together, and one for anonymous requests. Those also have a separate allowance under the limit of
// the owner's account.
//
// Excess requests are refused. Excess bytes are delayed, in a way that no timeout takes for a stall:
//   M1. A transfer is refused at its start if the budget is more than a second in debt. Each running transfer
//       owes one slice, so this also limits their number.
//   M2. A transfer that has started is never refused, and moves a slice at least every SLICE_WAIT_MAX_MS. It
//       also ends before its client gives up (SILENT_END). What it moves beyond the limit stays as debt, and
//       keeps later transfers out.

import type { RateLimit } from '../../contracts/bucket-settings.ts';
import type { RateLimitTable } from '../../contracts/rate-limits.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import type { OutgoingBody } from '../../base/core/body.ts';
import type { Clock } from '../../base/platform/clock.ts';
import type { ExceededLimit, Refusals } from './refusals.ts';
import type { Budget, SharedBudgets } from './shared-budgets.ts';

/** 32 KiB/s: the widest stripe fills in half of STORAGE_IDLE_TIMEOUT_MS. */
const SLICE_WAIT_MAX_MS = 2_000;
/** Timers cannot wait less. The debt stays, and a later slice waits for it. */
const SLICE_WAIT_MIN_MS = 1;
/**
 * The end of a transfer during which its client sees no progress, and how long that may take: clients give up
 * after 60 s of silence. An upload's last bytes wait in socket buffers, and a copy is silent from the start.
 */
const SILENT_END = {
  upload: { bytes: 5 * 1024 * 1024, limitMs: 50_000 },
  copy: { bytes: Infinity, limitMs: 20_000 },
} as const;
/** Small enough that every wait is short, however large the chunks of the source are. */
const SLICE_BYTES = 64 * 1024;
const NOTHING = new Uint8Array(0);

export interface MeterParts {
  readonly table: RateLimitTable;
  readonly budgets: SharedBudgets;
  readonly refusals: Refusals;
  readonly clock: Clock;
}

export interface MeteredRequest {
  /** Undefined: anonymous. */
  readonly account: string | undefined;
  /** Whether the operation always moves the bytes of an object. */
  readonly movesBytes: boolean;
}

interface Payer {
  readonly scope: 'account' | 'bucket';
  readonly name: string;
  /** Read again for every slice, so that running transfers follow a change. */
  readonly limit: () => RateLimit | undefined;
}

type Unit = ExceededLimit['unit'];
type Charge = Budget & ExceededLimit;

export class RequestMeter {
  readonly #parts: MeterParts;
  readonly #request: MeteredRequest;
  /** By an id that is the same on every node. */
  readonly #payers = new Map<string, Payer>();
  readonly #charged: Charge[] = [];
  /** A copy may read several sources, which are one transfer. */
  #hasStarted = false;

  constructor(parts: MeterParts, request: MeteredRequest) {
    this.#parts = parts;
    this.#request = request;
  }

  /** Charges the request to the caller's account. Throws SlowDown. */
  admitCaller(): void {
    const { account } = this.#request;
    if (account !== undefined) this.#admit(`account ${account}`, this.#accountPayer(account));
  }

  /**
   * Charges the request to a bucket that has authorized it, once however often this is called. Throws
   * SlowDown.
   */
  admitTo({ id, name, account: owner }: BucketRecord, actsAsOwner: boolean): void {
    const limit = (): RateLimit | undefined => {
      const current = this.#parts.table.bucket(name);
      return current?.id === id ? current.settings?.rateLimit : undefined;
    };
    const payer: Payer = { scope: 'bucket', name, limit };
    if (this.#request.account === undefined) {
      this.#admit(`anonymous account ${owner}`, this.#accountPayer(owner));
      this.#admit(`anonymous bucket ${id}`, payer);
    } else this.#admit(actsAsOwner ? `bucket ${id}` : `foreign bucket ${id}`, payer);
  }

  /** Returns what the request was charged: to everybody, or to all but the caller's own account. */
  refund(to: 'all' | 'others'): void {
    const keepsOwn = to === 'others' && this.#request.account !== undefined;
    for (const charge of this.#charged.splice(0))
      if (!keepsOwn || charge.scope !== 'account') this.#parts.budgets.spend(charge, -1);
  }

  /** An upload or the source of a copy. Its first read throws SlowDown if the transfer may not start. */
  paceOnRead(body: OutgoingBody, kind: keyof typeof SILENT_END): AsyncIterable<Uint8Array> {
    const { clock } = this.#parts;
    const silent = SILENT_END[kind];
    let leftBytes = body.lengthBytes;
    let deadlineMs = Infinity;
    return new PacedBytes(body, (bytes) => {
      if (!this.#hasStarted) this.#requireByteBudget();
      this.#hasStarted = true;
      const nowMs = clock.monotonicMs();
      if (leftBytes <= silent.bytes) deadlineMs = Math.min(deadlineMs, nowMs + silent.limitMs);
      const affordableMs = (deadlineMs - nowMs) * (bytes / leftBytes);
      leftBytes -= bytes;
      return this.#sleep(Math.min(this.#spendBytes(bytes), affordableMs));
    });
  }

  /**
   * A download. It cannot be refused once its headers are sent, so it starts now, or this throws SlowDown.
   */
  paceNow(body: OutgoingBody): OutgoingBody {
    const { lengthBytes } = body;
    if (lengthBytes === 0) return body;
    this.#requireByteBudget();
    let firstWaitMs: number | undefined = this.#spendBytes(Math.min(SLICE_BYTES, lengthBytes));
    const bytes = new PacedBytes(body, (slice) => {
      const waitMs = firstWaitMs ?? this.#spendBytes(slice);
      firstWaitMs = undefined;
      return this.#sleep(waitMs);
    });
    return { lengthBytes, bytes };
  }

  #accountPayer(account: string): Payer {
    return { scope: 'account', name: account, limit: () => this.#parts.table.ofAccount(account) };
  }

  #admit(id: string, payer: Payer): void {
    if (this.#payers.has(id)) return;
    // Refusing here saves opening shards for a transfer that could not start.
    const bytes = this.#request.movesBytes ? chargeOf(id, payer, 'bytes') : undefined;
    if (bytes !== undefined) this.#require(bytes, -bytes.rate);
    const requests = chargeOf(id, payer, 'requests');
    if (requests !== undefined) {
      this.#require(requests, 1);
      this.#parts.budgets.spend(requests, 1);
      this.#charged.push(requests);
    }
    this.#payers.set(id, payer);
  }

  #requireByteBudget(): void {
    for (const charge of this.#byteCharges()) this.#require(charge, -charge.rate);
  }

  /** A request that one limit refuses costs nothing under the others. */
  #require(charge: Charge, balance: number): void {
    const waitMs = this.#parts.budgets.waitMs(charge, balance);
    if (waitMs === 0) return;
    this.refund('all');
    throw this.#parts.refusals.refuse(charge, waitMs);
  }

  /** Returns how long the bytes have to wait. */
  #spendBytes(bytes: number): number {
    const { budgets } = this.#parts;
    let waitMs = 0;
    for (const charge of this.#byteCharges()) {
      budgets.spend(charge, bytes);
      waitMs = Math.max(waitMs, budgets.waitMs(charge, 0));
    }
    return Math.min(waitMs, SLICE_WAIT_MAX_MS);
  }

  #byteCharges(): readonly Charge[] {
    return [...this.#payers].flatMap(([id, payer]) => chargeOf(id, payer, 'bytes') ?? []);
  }

  #sleep(waitMs: number): Promise<void> | undefined {
    return waitMs < SLICE_WAIT_MIN_MS ? undefined : this.#parts.clock.sleep(waitMs);
  }
}

function chargeOf(id: string, { scope, name, limit }: Payer, unit: Unit): Charge | undefined {
  const rate = limit()?.[unit];
  return rate === undefined ? undefined : { key: `${id} ${unit} ${rate}`, rate, scope, unit, name };
}

/**
 * A body that pays for each slice before it delivers it.
 *
 * Not a generator: one that was never started would not pass `return` on, and its source would stay open.
 */
class PacedBytes implements AsyncIterableIterator<Uint8Array> {
  readonly #source: AsyncIterator<Uint8Array>;
  readonly #pay: (bytes: number) => Promise<void> | undefined;
  #unpaidBytes: number;
  #creditBytes = 0;
  #rest: Uint8Array = NOTHING;

  /** `pay` returns a promise if the slice has to wait. What it throws, `next` throws. */
  constructor(
    body: Pick<OutgoingBody, 'bytes' | 'lengthBytes'>,
    pay: (bytes: number) => Promise<void> | undefined,
  ) {
    this.#source = body.bytes[Symbol.asyncIterator]();
    this.#unpaidBytes = body.lengthBytes;
    this.#pay = pay;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async next(): Promise<IteratorResult<Uint8Array>> {
    if (this.#creditBytes === 0 && this.#unpaidBytes > 0) {
      this.#creditBytes = Math.min(SLICE_BYTES, this.#unpaidBytes);
      this.#unpaidBytes -= this.#creditBytes;
      try {
        await this.#pay(this.#creditBytes);
      } catch (error) {
        // A `for await` loop does not close an iterator that has thrown.
        await this.return();
        throw error;
      }
    }
    if (this.#rest.length === 0) {
      const step = await this.#source.next();
      if (step.done === true) return step;
      this.#rest = step.value;
    }
    // Bytes beyond the declared length are passed on, so that the reader refuses the body.
    const value = this.#creditBytes === 0 ? this.#rest : this.#rest.subarray(0, this.#creditBytes);
    this.#rest = this.#rest.subarray(value.length);
    this.#creditBytes = Math.max(0, this.#creditBytes - value.length);
    return { done: false, value };
  }

  async return(): Promise<IteratorResult<Uint8Array>> {
    this.#rest = NOTHING;
    this.#unpaidBytes = 0;
    await this.#source.return?.();
    return { done: true, value: undefined };
  }
}
