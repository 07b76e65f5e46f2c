// Divides a resource (bytes, slots, places in a queue) among accounts without preemption.
//
// A tenant may take more only while it holds at most TENANT_SHARE_FACTOR times what would stay free. This is
// the dynamic threshold that switches use for shared buffers: a lone tenant gets almost everything, a
// newcomer finds room, and tenants that keep asking converge to equal shares.

import { addToCount } from '../../base/core/maps.ts';

/** The account of the operators, which also holds the disks of Spinifex's virtual machines. */
export const SYSTEM_ACCOUNT = '000000000000';

/** Stands for all callers on a shared NATS system. It is a tenant with a lower limit. */
export const SHARED_NATS_CLAIMANT = 'shared-nats';

const SHARED_NATS_FRACTION = 1 / 4;
const TENANT_SHARE_FACTOR = 16;
/** The fraction of the capacity that only the system account may use. */
const SYSTEM_RESERVE = 1 / 32;

export class Shares {
  readonly capacity: number;
  readonly #byAccount = new Map<string, number>();
  #used = 0;

  constructor(capacity: number) {
    this.capacity = capacity;
  }

  get used(): number {
    return this.#used;
  }

  /**
   * Whether `account` may take `amount` more if only the fraction `ceiling` of the capacity may be filled.
   */
  fits(account: string, amount: number, ceiling = 1): boolean {
    const free = this.capacity * ceiling - this.#used - amount;
    if (account === SYSTEM_ACCOUNT) return free >= 0;
    const held = this.#byAccount.get(account) ?? 0;
    if (account === SHARED_NATS_CLAIMANT && held >= this.capacity * SHARED_NATS_FRACTION) return false;
    return held <= TENANT_SHARE_FACTOR * (free - this.capacity * SYSTEM_RESERVE);
  }

  /** `amount` is a whole number, and negative to give something back. */
  add(account: string, amount: number): void {
    this.#used += amount;
    addToCount(this.#byAccount, account, amount);
  }
}
