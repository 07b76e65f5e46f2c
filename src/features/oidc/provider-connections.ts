// Keeps what this node has fetched from each provider: the discovery document and the signing keys.
//
// Invariant: every URL comes from the provider's record, or from the discovery document of the registered
// issuer. None comes from a token.

import type { JWTVerifyGetKey } from 'jose';
import { providerArn, type ProviderRecord, type ProviderTable } from '../../contracts/roles.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import type { Logger } from '../../base/platform/log.ts';
import { CachedDocument } from './cached-document.ts';
import { parseKeySet, type KeySet } from './key-set.ts';
import {
  badAnswer,
  parseJsonObject,
  PROVIDER_TIMEOUT_MS,
  ProviderHttp,
  reasonOf,
  type HttpParts,
  type JsonObject,
} from './provider-http.ts';

const EXCHANGES_RUNNING_MAX = 8;
const EXCHANGES_WAITING_MAX = 64;

export type Discovery = JsonObject & { readonly issuer: string };

export interface ProviderConnection {
  readonly http: ProviderHttp;
  readonly discovery: CachedDocument<Discovery>;
  readonly keys: CachedDocument<JWTVerifyGetKey>;
  /** Limits the exchanges of authorization codes. */
  readonly exchanges: Limiter;
}

interface Parts extends HttpParts {
  readonly providers: Pick<ProviderTable, 'list'>;
  readonly logger: Logger;
}

export class ProviderConnections {
  readonly #parts: Parts;
  readonly #byId = new Map<string, { record: ProviderRecord; connection: ProviderConnection }>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** The cached keys survive a change of the record, unless it changes where they come from. */
  of(record: ProviderRecord): ProviderConnection {
    const known = this.#byId.get(record.id);
    if (known !== undefined && hasSameKeySource(known.record, record)) return known.connection;
    const registered = new Set(this.#parts.providers.list().map(({ id }) => id));
    for (const id of this.#byId.keys()) if (!registered.has(id)) this.#byId.delete(id);
    const connection = this.#connect(record);
    this.#byId.set(record.id, { record, connection });
    return connection;
  }

  #connect(record: ProviderRecord): ProviderConnection {
    const { clock, logger } = this.#parts;
    const http = new ProviderHttp(record, this.#parts);
    const cached = <T>(document: string, fetch: () => Promise<T>): CachedDocument<T> => {
      const fields = { provider: providerArn(record), document };
      return new CachedDocument({
        fetch,
        clock,
        onFailure: (error) =>
          logger.warn('cannot fetch a document of an OIDC provider', { ...fields, reason: reasonOf(error) }),
        onRecovery: () => logger.info('an OIDC provider answers again', fields),
      });
    };
    const discovery = cached('discovery', () => fetchDiscovery(http, record));
    const keys = cached('keys', async () => {
      const keySet = await fetchKeySet(http, record, () => discovery.get());
      return (await import('jose')).createLocalJWKSet(keySet);
    });
    const wait = { clock, waitMaxMs: PROVIDER_TIMEOUT_MS };
    return {
      http,
      discovery,
      keys,
      exchanges: new Limiter(EXCHANGES_RUNNING_MAX, EXCHANGES_WAITING_MAX, wait),
    };
  }
}

function hasSameKeySource(one: ProviderRecord, other: ProviderRecord): boolean {
  return one.ca === other.ca && one.keys === other.keys && one.jwksUrl === other.jwksUrl;
}

export async function fetchDiscovery(http: ProviderHttp, { issuer }: ProviderRecord): Promise<Discovery> {
  const text = await http.get(`${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`);
  const document = parseJsonObject(text, 'the discovery document');
  if (document['issuer'] === issuer) return { ...document, issuer };
  throw badAnswer(
    `the discovery document names the issuer ${JSON.stringify(document['issuer'])}, not ${issuer}`,
  );
}

/** A static key set needs no request, and a configured URL needs no discovery. */
export async function fetchKeySet(
  http: ProviderHttp,
  { keys, jwksUrl }: ProviderRecord,
  discover: () => Promise<Discovery>,
): Promise<KeySet> {
  if (keys !== undefined) return parseKeySet(keys);
  const url = jwksUrl ?? (await discover())['jwks_uri'];
  if (typeof url !== 'string') throw badAnswer('the discovery document has no jwks_uri');
  return parseKeySet(await http.get(url));
}
