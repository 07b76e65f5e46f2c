// Secrets of keys that an outside service seals, and its failures in the words of S3.

import { S3Error } from '../contracts/s3-errors.ts';
import { errorCodeOf, messageOf } from '../core/errors.ts';
import type { CustomerKey } from '../objects/customer-key.ts';
import type { Clock } from '../platform/clock.ts';
import type { Logger } from '../platform/log.ts';
import { LentSecrets } from './unwrapped-key-cache.ts';
import type { KeyGuard } from './vault-transit.ts';

export interface SealedSecret {
  /** Its key there. */
  readonly guard: string;
  readonly sealed: string;
  /** Of the key that it belongs to. */
  readonly arn: string;
}

export interface GuardedSecretsParts {
  /** Absent: there is none. */
  readonly guard?: KeyGuard | undefined;
  readonly clock: Clock;
  readonly log: Logger;
}

export class GuardedSecrets {
  readonly #parts: GuardedSecretsParts;
  readonly #lent: LentSecrets;

  constructor(parts: GuardedSecretsParts) {
    this.#parts = parts;
    this.#lent = new LentSecrets(parts.clock);
  }

  start(): void {
    this.#parts.guard?.start();
  }

  stop(): void {
    this.#parts.guard?.stop();
    this.#lent.clear();
  }

  seal(guard: string, secret: Uint8Array): Promise<string> {
    return this.#forOperators(guard, (outside) => outside.seal(guard, secret));
  }

  /** Under the newest key that the service has for the name. */
  sealAgain(guard: string, sealed: string): Promise<string> {
    return this.#forOperators(guard, async (outside) =>
      outside.seal(guard, await outside.open(guard, sealed)),
    );
  }

  /** For requests of tenants: they learn which key it is and whether another try may help, the log has the rest. */
  async open({ guard, sealed, arn }: SealedSecret): Promise<CustomerKey> {
    const outside = this.#guardFor(guard);
    const ask = async (): Promise<CustomerKey> => {
      try {
        return { bytes: await outside.open(guard, sealed) };
      } catch (error) {
        const reason = messageOf(error);
        this.#parts.log.warn('the key service does not open a key', { arn, guard, reason });
        throw error;
      }
    };
    try {
      return await this.#lent.get(sealed, ask);
    } catch (error) {
      if (errorCodeOf(error) === 'peer-rejected')
        throw new S3Error('KMS.DisabledException', `${arn} is refused by the key service.`, {}, error);
      throw new S3Error('ServiceUnavailable', `${arn}: the key service does not answer.`, {}, error);
    }
  }

  /** They learn what went wrong. */
  async #forOperators<T>(guard: string, ask: (outside: KeyGuard) => Promise<T>): Promise<T> {
    const outside = this.#guardFor(guard);
    try {
      return await ask(outside);
    } catch (error) {
      const code = errorCodeOf(error) === 'peer-rejected' ? 'InvalidRequest' : 'ServiceUnavailable';
      throw new S3Error(code, `key ${guard} of the key service: ${messageOf(error)}`, {}, error);
    }
  }

  #guardFor(guard: string): KeyGuard {
    const { guard: outside } = this.#parts;
    if (outside !== undefined) return outside;
    throw new S3Error('InvalidRequest', `key ${guard} needs the [vault] of the configuration`);
  }
}
