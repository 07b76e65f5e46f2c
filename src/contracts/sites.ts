// Sites that are stored in the metadata, and the limits on them.

import { count, fields, list, oneOf, text, type TypeOf } from './stored-fields.ts';

/** Stored sites of one cluster. Each has its own connections and workers. */
export const SITES_MAX = 100;
/** Accounts, and also bucket patterns, of one site. */
export const SITE_USERS_MAX = 100;
export const SITE_CA_BYTES_MAX = 32 * 1024;

/** The fields have the names of the `[[site]]` settings, and the same parser checks them. */
const connection = fields(
  {
    endpoint: text,
    access_key_id: text,
    /** Encrypted with `SecretCipher` under the name of the site. */
    secret: text,
  },
  {
    region: text,
    ca: text,
    quic_port: count,
    rate_mib: count,
    full_speed: text,
    /** Not a setting: it is chosen at random when the site is added. */
    id: text,
  },
);
export type SiteConnection = TypeOf<typeof connection>;

export const siteFields = fields(
  { name: text },
  {
    /** Absent: the record only says who may use the `[[site]]` of this name. */
    connection,
    accounts: list(text),
    buckets: list(text),
    /** How the cluster chose `accounts`. Absent: an operator named them. */
    assigned: oneOf('first-use', 'contested'),
  },
);
export type SiteRecord = TypeOf<typeof siteFields> & { readonly v: 1 };
