// The operations by which operators add, change, list and remove sites. No reply and no log line contains a
// secret.

import type { SecretCipher } from '../../../auth/secret-cipher.ts';
import { MIB } from '../../../base/core/limits.ts';
import type { DailyHours } from '../../../contracts/config/config.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { invalidRequest, S3Error } from '../../../contracts/s3-errors.ts';
import { SITES_MAX, type SiteConnection, type SiteRecord } from '../../../contracts/sites.ts';
import { present } from '../../../base/core/assert.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { checkCaCertificates } from '../../../net/outbound/ca-setting.ts';
import type { SiteAccess } from './site-access.ts';
import type { Site, SiteCatalog } from './site-catalog.ts';
import type { SiteTable } from './site-table.ts';

type SiteEntry = ReplyOf<'AdminAddSite'>;
type ConnectionChange = Omit<RequestOf<'AdminSetSite'>, 'name' | 'accounts' | 'buckets'>;

export interface SiteAdminParts extends Pick<Runtime, 'logger' | 'random'> {
  readonly catalog: SiteCatalog;
  readonly access: SiteAccess;
  readonly table: SiteTable;
  readonly cipher: SecretCipher;
}

export class SiteAdmin {
  readonly #parts: SiteAdminParts;

  constructor(parts: SiteAdminParts) {
    this.#parts = parts;
  }

  async add({ name, accounts, buckets, ...settings }: RequestOf<'AdminAddSite'>): Promise<SiteEntry> {
    const { catalog, table, random, logger } = this.#parts;
    await table.catchUp();
    if (catalog.get(name)?.file !== undefined)
      throw invalidRequest(`The configuration file has a [[site]] named ${name}. Choose another name.`);
    if (table.list().length >= SITES_MAX)
      throw invalidRequest(`A cluster stores at most ${SITES_MAX} sites. Remove one first.`);
    const connection = {
      ...this.#connection(name, undefined, settings),
      id: random.bytes(8).toString('hex'),
    };
    await table.change(name, (before) => {
      if (before?.connection !== undefined)
        throw invalidRequest(`Site ${name} exists. Change it with \`predastore replication site set\`.`);
      return { v: 1, name, connection, accounts, ...(buckets && { buckets }) };
    });
    logger.info('a site was added', { site: name, endpoint: connection.endpoint, accounts, buckets });
    return this.#entry(name);
  }

  async set({ name, accounts, buckets, ...settings }: RequestOf<'AdminSetSite'>): Promise<SiteEntry> {
    const { table, logger } = this.#parts;
    await table.catchUp();
    const { file } = this.#site(name);
    const lists = { ...(accounts && { accounts }), ...(buckets && { buckets }) };
    if (file !== undefined) {
      const fixed = [...Object.keys(settings), ...Object.keys(lists).filter((key) => key in file)];
      if (fixed.length > 0)
        throw invalidRequest(
          `Site ${name} is a [[site]] of the configuration file. Change it there (${fixed.join(', ')}).`,
        );
    }
    await table.change(name, (before): SiteRecord => {
      if (file === undefined && before?.connection === undefined) throw noSuchSite(name);
      const { assigned, ...kept } = before ?? { v: 1, name };
      return {
        ...kept,
        ...(assigned && accounts === undefined && { assigned }),
        ...(file === undefined && { connection: this.#connection(name, before?.connection, settings) }),
        ...lists,
      };
    });
    logger.info('a site was changed', { site: name, changed: Object.keys(settings), ...lists });
    return this.#entry(name);
  }

  async list(): Promise<ReplyOf<'AdminListSites'>> {
    const { catalog, access, table } = this.#parts;
    await table.catchUp();
    await access.assignToExistingRules();
    return { sites: catalog.list().map(entryOf) };
  }

  async remove({ name }: RequestOf<'AdminRemoveSite'>): Promise<void> {
    const { catalog, table, logger } = this.#parts;
    await table.change(name, (before) => {
      if (catalog.get(name)?.file === undefined) {
        if (before === undefined) throw noSuchSite(name);
        return undefined;
      }
      if (before?.connection === undefined)
        throw invalidRequest(`Site ${name} is a [[site]] of the configuration file. Remove it there.`);
      // The entry of the file keeps the accounts and buckets that it takes from the record.
      const { connection: _hidden, ...users } = before;
      return users;
    });
    logger.info('a site was removed', { site: name });
  }

  #connection(name: string, before: SiteConnection | undefined, change: ConnectionChange): SiteConnection {
    const { catalog, cipher, random } = this.#parts;
    const { secret_access_key: secret, unset = [], ...settings } = change;
    if (settings.ca !== undefined) checkCaCertificates(settings.ca);
    if (secret === undefined && (settings.access_key_id ?? before?.access_key_id) !== before?.access_key_id)
      throw invalidRequest('A new access key needs its secret.');
    const kept = Object.entries(before ?? {}).filter(([key]) => !unset.some((one) => one === key));
    // AdminAddSite requires every field that a connection needs, and `unset` cannot name one of those.
    const connection = {
      ...Object.fromEntries(kept),
      ...settings,
      ...(secret !== undefined && { secret: cipher.encrypt(name, secret, random) }),
    } as SiteConnection;
    const config = catalog.configOf(name, connection);
    if (typeof config === 'string') throw invalidRequest(config);
    return connection;
  }

  #site(name: string): Site {
    const site = this.#parts.catalog.get(name);
    if (site === undefined) throw noSuchSite(name);
    return site;
  }

  #entry(name: string): SiteEntry {
    return entryOf(this.#site(name));
  }
}

function entryOf(site: Site): SiteEntry {
  const { name, file, accounts = [], buckets, config } = site;
  const settings = typeof config === 'string' ? undefined : config;
  const rate = settings?.bytesPerSecondMax;
  const warning = warningOf(site);
  return {
    name,
    source: file === undefined ? 'metadata' : 'file',
    ...identityOf(site),
    ...(hasStoredCa(site) && { has_ca: true }),
    ...(settings?.quicPort !== undefined && { quic_port: settings.quicPort }),
    ...(rate !== undefined && { rate_mib: rate / MIB }),
    ...(settings?.fullSpeed && { full_speed: hoursText(settings.fullSpeed) }),
    accounts: [...accounts],
    accounts_from: accountsSource(site),
    buckets: [...buckets],
    ...(warning !== undefined && { warning }),
  };
}

function hasStoredCa({ file, record }: Site): boolean {
  return file === undefined && record?.connection?.ca !== undefined;
}

function identityOf({ config, record }: Site): Pick<SiteEntry, 'endpoint' | 'region' | 'access_key_id'> {
  if (typeof config !== 'string')
    return { endpoint: config.endpoint, region: config.region, access_key_id: config.accessKeyId };
  const {
    endpoint,
    region = '',
    access_key_id,
  } = present(record?.connection, 'the connection of a stored site');
  return { endpoint, region, access_key_id };
}

function accountsSource({ file, record, accounts }: Site): SiteEntry['accounts_from'] {
  if (accounts === undefined) return 'unassigned';
  return file?.accounts === undefined ? (record?.assigned ?? 'operator') : 'operator';
}

function warningOf({ name, file, record, config }: Site): string | undefined {
  if (typeof config === 'string') return config;
  return file !== undefined && record?.connection !== undefined
    ? `The configuration file hides a stored site of the same name. \`predastore replication site remove ${name}\` removes that one.`
    : undefined;
}

function hoursText({ start, end }: DailyHours): string {
  const time = (minutes: number): string =>
    [Math.floor(minutes / 60), minutes % 60].map((part) => String(part).padStart(2, '0')).join(':');
  return `${time(start)}-${time(end)}`;
}

function noSuchSite(name: string): S3Error {
  return invalidRequest(`There is no site ${name}. \`predastore replication site list\` shows the sites.`);
}
