// Handles the operations that register, change, test, list and remove OIDC providers. Any node can answer
// them. No reply or log line contains a client secret.

import { invalidRequest } from '../../contracts/s3-errors.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import {
  providerArn,
  providerName,
  PROVIDERS_MAX,
  type ProviderRecord,
  type ProviderTable,
} from '../../contracts/roles.ts';
import type { Logger } from '../../base/platform/log.ts';
import { checkProvider, type CheckParts } from './provider-checks.ts';
import { checkIssuer, redirectPathOf, withSettings } from './provider-settings.ts';

type Description = ReplyOf<'AdminAddOidcProvider'>;
type Name = Pick<ProviderRecord, 'account' | 'issuer'>;

interface Parts extends CheckParts {
  readonly providers: ProviderTable;
  readonly logger: Logger;
}

export class ProviderAdmin {
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  async add({ account, issuer, ...settings }: RequestOf<'AdminAddOidcProvider'>): Promise<Description> {
    const { providers, clock, random, logger } = this.#parts;
    checkIssuer(issuer);
    await providers.catchUp();
    if (providers.list().length >= PROVIDERS_MAX)
      throw invalidRequest(`A cluster has at most ${PROVIDERS_MAX} OIDC providers. Remove one first.`);
    const [id, created] = [random.bytes(8).toString('hex'), new Date(clock.nowMs()).toISOString()];
    const record = withSettings({ v: 1, id, account, issuer, audiences: [], created }, settings, this.#parts);
    await providers.change(account, providerName(issuer), (before) => {
      if (before === undefined || before.id === id) return this.#withUniqueName(record);
      throw invalidRequest(
        `${providerArn(before)} exists. Change it with \`predastore oidc set\`. An account registers an issuer once, so give a second Kubernetes cluster its own --service-account-issuer.`,
      );
    });
    logger.info('an OIDC provider was added', { provider: providerArn(record) });
    return describe(record);
  }

  async set({ account, issuer, ...settings }: RequestOf<'AdminSetOidcProvider'>): Promise<Description> {
    const { providers, logger } = this.#parts;
    const name = { account, issuer };
    await this.#find(name);
    await providers.change(account, providerName(issuer), (before) =>
      this.#withUniqueName(withSettings(existing(name, before), settings, this.#parts)),
    );
    logger.info('an OIDC provider was changed', {
      provider: providerArn(name),
      changed: Object.keys(settings),
    });
    return describe(await this.#find(name));
  }

  async list({ account }: RequestOf<'AdminListOidcProviders'>): Promise<ReplyOf<'AdminListOidcProviders'>> {
    const { providers } = this.#parts;
    await providers.catchUp();
    const records = providers.list().filter((record) => (account ?? record.account) === record.account);
    return { providers: records.map(describe) };
  }

  /** Sessions name the id of their provider, so they end with the record. */
  async remove(name: Name): Promise<void> {
    const { providers, logger } = this.#parts;
    const { id, account, issuer } = await this.#find(name);
    await providers.change(account, providerName(issuer), (before) =>
      before?.id === id ? undefined : before,
    );
    logger.info('an OIDC provider was removed', { provider: providerArn(name) });
  }

  async test(name: Name): Promise<ReplyOf<'AdminTestOidcProvider'>> {
    const checks = await checkProvider(await this.#find(name), this.#parts);
    return { ok: checks.every(({ ok }) => ok), checks };
  }

  async #find(name: Name): Promise<ProviderRecord> {
    const { providers } = this.#parts;
    await providers.catchUp();
    const found = providers.get(name.account, providerName(name.issuer));
    // A tenant may have registered an `http` issuer.
    if (found?.issuer !== name.issuer) checkIssuer(name.issuer);
    return existing(name, found);
  }

  #withUniqueName(record: ProviderRecord): ProviderRecord {
    const path = record.console && redirectPathOf(record.console);
    const other = this.#parts.providers
      .list()
      .find(
        ({ id, console }) => id !== record.id && console !== undefined && redirectPathOf(console) === path,
      );
    if (other === undefined) return record;
    throw invalidRequest(`${providerArn(other)} has the same or a similar display name. Choose another one.`);
  }
}

function existing(name: Name, record: ProviderRecord | undefined): ProviderRecord {
  if (record !== undefined) return record;
  throw invalidRequest(`There is no ${providerArn(name)}. \`predastore oidc list\` shows the providers.`);
}

function describe(record: ProviderRecord): Description {
  const { account, issuer, audiences, jwksUrl, ca, keys, console } = record;
  return {
    arn: providerArn(record),
    account,
    issuer,
    audiences: [...audiences],
    ...(jwksUrl !== undefined && { jwks_url: jwksUrl }),
    has_ca: ca !== undefined,
    has_static_keys: keys !== undefined,
    ...(console && {
      console: {
        name: console.name,
        client_id: console.clientId,
        has_client_secret: console.clientSecret !== undefined,
        scopes: [...console.scopes],
        groups_claim: console.groupsClaim,
        roles: [...console.roles],
        redirect_path: redirectPathOf(console),
      },
    }),
  };
}
