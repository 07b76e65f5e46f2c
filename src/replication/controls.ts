// What operators have requested of replication in the whole cluster: a pause, or a verification.

import type { KvBucket } from '../bus/kv-bucket.ts';
import type { RequestOf } from '../contracts/operations.ts';
import { S3Error } from '../contracts/s3-errors.ts';
import type { Clock } from '../platform/clock.ts';

/** Holds a value while replication is paused. */
const PAUSED_KEY = 'replication-paused';
/** Its revision grows with every request for a verification. */
const VERIFY_KEY = 'replication-doubt';
/** Names what the verification that is requested next is to refill. */
const REFILL_KEY = 'replication-refill';
const WRITE_TRIES_MAX = 10;
const WRITE_AGAIN_MS = 50;

type Refill = NonNullable<RequestOf<'AdminReplication'>['refill']>;

export interface ControlState {
  readonly isPaused: boolean;
  /** Identifies the last request for a verification; 0 if there was none. */
  readonly verifyRequest: number;
  /** The last request for a refill. It is done once a later verification is. */
  readonly refill?: Refill & { readonly request: number };
}

export class Controls {
  readonly #values: Pick<KvBucket, 'read' | 'write'>;
  readonly #clock: Clock;

  constructor(values: Pick<KvBucket, 'read' | 'write'>, clock: Clock) {
    this.#values = values;
    this.#clock = clock;
  }

  async read(): Promise<ControlState> {
    const [paused, verify] = await Promise.all([
      this.#values.read(PAUSED_KEY),
      this.#values.read(VERIFY_KEY),
    ]);
    const state = { isPaused: (paused?.payload.length ?? 0) > 0, verifyRequest: verify?.sequence ?? 0 };
    const refill = verify === undefined ? undefined : await this.#values.read(REFILL_KEY);
    if (refill === undefined) return state;
    const { v, ...scope } = JSON.parse(Buffer.from(refill.payload).toString('utf8')) as Refill & {
      v: number;
    };
    return v === 1 ? { ...state, refill: { ...scope, request: refill.sequence } } : state;
  }

  async request({ action, refill }: RequestOf<'AdminReplication'>): Promise<void> {
    if (refill !== undefined) {
      if (action !== 'verify') throw new S3Error('InvalidRequest', '`refill` needs the action `verify`.');
      await this.#write(REFILL_KEY, Buffer.from(JSON.stringify({ v: 1, ...refill })));
    }
    if (action === 'verify') await this.#write(VERIFY_KEY, Buffer.from('requested'));
    else if (action !== undefined)
      await this.#write(PAUSED_KEY, action === 'pause' ? Buffer.from('paused') : undefined);
  }

  /** All nodes receive a request at the same time. The first one writes it, and the others accept that write. */
  async #write(key: string, value: Uint8Array | undefined): Promise<void> {
    let first: number | undefined;
    for (let tries = 0; tries < WRITE_TRIES_MAX; tries += 1) {
      const kept = await this.#values.read(key);
      const sequence = kept?.sequence ?? 0;
      first ??= sequence;
      const isSet = kept !== undefined && kept.payload.length > 0;
      if (value === undefined ? !isSet : isSet && sequence > first) return;
      if ((await this.#values.write({ key, value, expectedSequence: sequence })).kind === 'written') return;
      await this.#clock.sleep(WRITE_AGAIN_MS);
    }
    throw new S3Error(
      'ServiceUnavailable',
      'Other requests keep changing the state of replication. Try again.',
    );
  }
}
