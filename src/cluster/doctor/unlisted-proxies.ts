// Remembers and reports the proxies that have left a client's address in doubt when a policy asked for it.

import { warning, type Check } from './check.ts';

/** Any client can pose as a proxy, so only the latest ones are kept. */
const PROXIES_MAX = 10;

export class UnlistedProxies {
  /** The latest comes last. */
  readonly #addresses = new Set<string>();

  note(address: string): void {
    this.#addresses.delete(address);
    this.#addresses.add(address);
    const [oldest = address] = this.#addresses;
    if (this.#addresses.size > PROXIES_MAX) this.#addresses.delete(oldest);
  }

  check(): readonly Check[] {
    if (this.#addresses.size === 0) return [];
    const detail = `Since the node started, requests were forwarded by addresses that are not trusted proxies: ${[...this.#addresses].join(', ')}. Conditions on aws:SourceIp judge both the proxy and its client, and may refuse permitted clients.`;
    const remedy =
      'Add those that are your proxies to s3.trusted_proxies (docs/guide/proxies.md). Add no others, because any client can send such headers.';
    return [warning('policies', detail, remedy)];
  }
}
