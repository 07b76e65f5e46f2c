// Admits every irreversible step that no client has asked for: a deletion, or sending data to another system.
// A task asks right before each step, and decides what is due by the time that the gate returns.
// test/contract/deletion-gate.test.ts finds code that does not.
//
// The gate does not know why the metadata or the time may be wrong. The parts that do know add holds.

import type { TrustedTime } from '../base/platform/trusted-time.ts';
import { DELETING_STEPS, stepFor, type GatedStep } from '../contracts/deletion-holds.ts';

export interface Hold {
  /** A constant word, because it labels a metric. */
  readonly cause: string;
  /** Default: all that delete. */
  readonly steps?: readonly GatedStep[];
  /** The exceptions for single buckets and webhooks, as `stepFor` names them. */
  readonly released?: readonly string[] | undefined;
  /** The steps are admitted, but become due late. */
  readonly onlyDelays?: boolean;
  /** Full sentences, as is `remedy`. */
  readonly reason: string;
  /** How the hold ends. */
  readonly remedy: string;
}

export class DeletionGate {
  readonly #time: TrustedTime;
  readonly #sources: (() => Hold | undefined)[] = [];

  constructor(time: TrustedTime) {
    this.#time = time;
  }

  get holds(): readonly Hold[] {
    return this.#sources.flatMap((source) => source() ?? []);
  }

  /** `source` is called before every step, so it must be cheap. */
  holdWhile(source: () => Hold | undefined): void {
    this.#sources.push(source);
  }

  /** Undefined while the step is held. `id` is that of the bucket or the webhook that would send. */
  admit(step: GatedStep, id?: string): TrustedTime | undefined {
    return this.refusalOf(step, id) === undefined ? this.#time : undefined;
  }

  /** Why the step is held, with the remedy. Undefined if it is admitted. */
  refusalOf(step: GatedStep, id?: string): string | undefined {
    const hold = this.holds.find(
      ({ steps = DELETING_STEPS, released = [], onlyDelays }) =>
        onlyDelays !== true &&
        steps.includes(step) &&
        (id === undefined || !released.includes(stepFor(step, id))),
    );
    return hold && `${hold.reason} ${hold.remedy}`;
  }
}
