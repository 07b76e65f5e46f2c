// Wraps and unwraps the secrets of KMS keys that Vault protects, and turns its failures into S3 errors.

import type { KmsKeyRecord } from '../../contracts/records.ts';
import { invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import { errorCodeOf, messageOf } from '../../base/core/errors.ts';
import type { CustomerKey } from '../../objects/customer-key.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { UnwrappedKeyCache } from './unwrapped-key-cache.ts';
import type { VaultTransit } from './vault-transit.ts';

type KeyWrapper = Pick<VaultTransit, 'wrap' | 'unwrap'>;

export interface WrappedSecret {
  /** The name of the transit key. */
  readonly vaultKey: string;
  readonly wrapped: string;
  /** Of the KMS key that the secret belongs to. */
  readonly arn: string;
}

export interface VaultSecretsParts extends Pick<Runtime, 'clock' | 'logger'> {
  /** Absent if the configuration has no `[vault]`. */
  readonly vault?: KeyWrapper | undefined;
}

/** The newest secret of an enabled key that Vault wraps, with which a node can test its access. */
export function vaultSample(keys: readonly KmsKeyRecord[]): Omit<WrappedSecret, 'arn'> | undefined {
  const key = keys.find(({ state, guard }) => state === 'enabled' && guard !== undefined);
  const [vaultKey, wrapped] = [key?.guard, key?.secrets.at(-1)];
  return vaultKey === undefined || wrapped === undefined ? undefined : { vaultKey, wrapped };
}

export class VaultSecrets {
  readonly #parts: VaultSecretsParts;
  readonly #cache: UnwrappedKeyCache;

  constructor(parts: VaultSecretsParts) {
    this.#parts = parts;
    this.#cache = new UnwrappedKeyCache(parts.clock);
  }

  clearCache(): void {
    this.#cache.clear();
  }

  wrap(vaultKey: string, secret: Uint8Array): Promise<string> {
    return this.#forOperator(vaultKey, (vault) => vault.wrap(vaultKey, secret));
  }

  /** Wraps a secret under the newest version of the transit key. */
  rewrap(vaultKey: string, wrapped: string): Promise<string> {
    return this.#forOperator(vaultKey, async (vault) =>
      vault.wrap(vaultKey, await vault.unwrap(vaultKey, wrapped)),
    );
  }

  /**
   * For tenants' requests: the error names the key and says whether a retry may help. Only the log has the
   * cause.
   */
  async unwrap({ vaultKey, wrapped, arn }: WrappedSecret): Promise<CustomerKey> {
    const vault = this.#vaultFor(vaultKey);
    const load = async (): Promise<CustomerKey> => {
      try {
        return { bytes: await vault.unwrap(vaultKey, wrapped) };
      } catch (error) {
        this.#parts.logger.warn('Vault did not unwrap a KMS key', {
          arn,
          vaultKey,
          reason: messageOf(error),
        });
        throw error;
      }
    };
    try {
      return await this.#cache.get(wrapped, load);
    } catch (error) {
      if (errorCodeOf(error) === 'peer-rejected')
        throw new S3Error('KMS.DisabledException', `${arn} is refused by the key service.`, {}, error);
      throw new S3Error('ServiceUnavailable', `${arn}: the key service does not answer.`, {}, error);
    }
  }

  /** Operators are told the cause of a failure. */
  async #forOperator<T>(vaultKey: string, work: (vault: KeyWrapper) => Promise<T>): Promise<T> {
    const vault = this.#vaultFor(vaultKey);
    try {
      return await work(vault);
    } catch (error) {
      const code = errorCodeOf(error) === 'peer-rejected' ? 'InvalidRequest' : 'ServiceUnavailable';
      throw new S3Error(code, `Vault key ${vaultKey}: ${messageOf(error)}`, {}, error);
    }
  }

  #vaultFor(vaultKey: string): KeyWrapper {
    const { vault } = this.#parts;
    if (vault !== undefined) return vault;
    throw invalidRequest(`Vault key ${vaultKey} needs a [vault] table in the configuration`);
  }
}
