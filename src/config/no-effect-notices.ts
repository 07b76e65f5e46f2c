// Finds valid settings that have no effect, either always or in combination with other settings. Existing
// files contain them, so they cause a warning at startup instead of an error.

import type { Config } from './config.ts';
import type { Section } from './section.ts';

type Setting = readonly [table: string, key: string, hasNoEffect: boolean, reason: string];

export function noEffectNotices(root: Section, { nats, s3 }: Pick<Config, 'nats' | 's3'>): readonly string[] {
  const isEmbedded = nats.urls.length === 0;
  const hasSystemLogin = isEmbedded || nats.system !== undefined;
  const settings: readonly Setting[] = [
    ['repair', 'page_size', true, 'only the Go version reads it'],
    ['segments', 'seal_workers', true, 'shards are always encrypted on the main thread'],
    ['s3', 'min_tls_version', !s3.tls, 'tls is false'],
    ['nats', 'inbox_prefix', isEmbedded, 'it is for the servers named in urls'],
    ['nats', 'system', isEmbedded, 'it is for the servers named in urls'],
    ['nats', 'believe_leader', hasSystemLogin && nats.believesLeader, 'nodes use the system account'],
    ['nats', 'max_file_store_bytes', !isEmbedded, 'set the limit on the servers named in urls'],
  ];
  return settings
    .filter(([table, key, hasNoEffect]) => hasNoEffect && root.section(table).has(key))
    .map(([table, key, , reason]) => `[${table}] ${key} has no effect: ${reason}`);
}
