// The real site management over a table in memory. Records pass through their stored form.

import { SecretCipher } from '../../src/auth/secret-cipher.ts';
import { parseSiteSettings } from '../../src/contracts/config/load-config.ts';
import { encodeRecord } from '../../src/metadata/records/record-codec.ts';
import { systemClock } from '../../src/base/platform/clock.ts';
import { silentLogger } from '../../src/base/platform/log.ts';
import { systemRandom } from '../../src/base/platform/random.ts';
import { openSites } from '../../src/features/replication/sites/replication-sites.ts';
import { REGION } from './service-bench.ts';
import { SITES } from '../../src/features/replication/sites/site-table.ts';

/** Nothing connects to it. */
export const SITE_CONNECTION = {
  endpoint: 'https://127.0.0.1:1',
  access_key_id: 'AKIAFAR',
  secret_access_key: 'the secret of the far site',
};

/** `configured`: the settings of `[[site]]` entries, beyond the connection. `stored`: the bytes of records by name. */
export function memorySites(
  configured,
  { buckets = () => [], stored = new Map(), logger = silentLogger } = {},
) {
  const get = (name) => (stored.has(name) ? SITES.decode(stored.get(name)) : undefined);
  const table = {
    get,
    list: () => [...stored.keys()].sort().map(get),
    buckets,
    catchUp: () => Promise.resolve(),
    change: async (name, changed) => {
      await Promise.resolve();
      const record = changed(get(name));
      if (record === undefined) stored.delete(name);
      else stored.set(name, encodeRecord(record));
    },
  };
  const parts = {
    configured: configured.map((site) => parseSiteSettings({ ...SITE_CONNECTION, ...site }, REGION)),
    table,
    cipher: new SecretCipher(Buffer.alloc(32, 7)),
    region: REGION,
  };
  return openSites(parts, {
    clock: systemClock,
    random: systemRandom,
    logger: { ...logger, child: () => logger },
  });
}
