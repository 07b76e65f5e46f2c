// The sites of the cluster: the `[[site]]` entries of the configuration, merged with the records in the
// metadata.
//
// The file wins. A `[[site]]` hides the connection of a stored site with the same name. It takes `accounts`
// and `buckets` from the record only where the file does not set them.

import type { SecretCipher } from '../../../auth/secret-cipher.ts';
import type { SiteConfig } from '../../../contracts/config/config.ts';
import { parseSiteSettings } from '../../../contracts/config/load-config.ts';
import { destinationOf } from '../../../contracts/replica.ts';
import type { SiteConnection, SiteRecord } from '../../../contracts/sites.ts';
import { isPredastoreError } from '../../../base/core/errors.ts';
import type { SiteTable } from './site-table.ts';

export interface Site {
  readonly name: string;
  readonly file: SiteConfig | undefined;
  readonly record: SiteRecord | undefined;
  /** Undefined: no account has been given a `[[site]]` without `accounts` yet. */
  readonly accounts: readonly string[] | undefined;
  /** Patterns for the names of source buckets. */
  readonly buckets: readonly string[];
  /** A string says why the site cannot be used. */
  readonly config: SiteConfig | string;
}

export interface SiteCatalogParts {
  readonly configured: readonly SiteConfig[];
  readonly table: SiteTable;
  readonly cipher: SecretCipher;
  readonly region: string;
}

export class SiteCatalog {
  readonly #parts: SiteCatalogParts;
  readonly #opened = new WeakMap<SiteConnection, SiteConfig | string>();

  constructor(parts: SiteCatalogParts) {
    this.#parts = parts;
  }

  /** The site that an ARN without a site name means: the first `[[site]]`, or the empty string. */
  get defaultName(): string {
    return this.#parts.configured[0]?.name ?? '';
  }

  /** The name of the site that a stored rule sends to. */
  nameIn(arn: string): string {
    const site = destinationOf(arn)?.site;
    return site === '' ? this.defaultName : (site ?? '');
  }

  get(name: string): Site | undefined {
    const file = this.#parts.configured.find((site) => site.name === name);
    const record = this.#parts.table.get(name);
    const config = file ?? this.#open(record);
    if (config === undefined) return undefined;
    const { accounts, buckets = ['*'] } = { ...record, ...file };
    return { name, file, record, accounts, buckets, config };
  }

  /** Those of the file come first. */
  list(): readonly Site[] {
    const { configured, table } = this.#parts;
    const names = new Set([...configured, ...table.list()].map(({ name }) => name));
    return [...names].flatMap((name) => this.get(name) ?? []);
  }

  /**
   * Checks the settings of a stored site as those of a `[[site]]` are checked. A string says what is wrong.
   */
  configOf(name: string, connection: SiteConnection): SiteConfig | string {
    const { endpoint, access_key_id, region, quic_port, rate_mib, full_speed, ca, id } = connection;
    const secret = this.#parts.cipher.decrypt(name, connection.secret);
    if (secret === undefined)
      return `The secret of site ${name} cannot be decrypted with the key of this cluster. Set it again with \`predastore replication site set\`.`;
    const settings = { name, endpoint, access_key_id, region, quic_port, rate_mib, full_speed };
    try {
      const config = parseSiteSettings({ ...settings, secret_access_key: secret }, this.#parts.region);
      return { ...config, ...(ca !== undefined && { ca }), ...(id !== undefined && { id }) };
    } catch (error) {
      if (!isPredastoreError(error)) throw error;
      return error.message;
    }
  }

  #open(record: SiteRecord | undefined): SiteConfig | string | undefined {
    if (record?.connection === undefined) return undefined;
    const config = this.#opened.get(record.connection) ?? this.configOf(record.name, record.connection);
    this.#opened.set(record.connection, config);
    return config;
  }
}
