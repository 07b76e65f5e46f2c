// Refuses the settings of a role that no node of the file has, so that none is ignored silently. A file with
// `[[host]]` entries is exempt, because Spinifex writes it.

import type { Section } from '../schema.ts';
import type { Node } from './topology.ts';

/** The keys of `[s3]` that concern only the listeners. The others also affect requests over NATS. */
export const LISTENER_KEYS: readonly string[] = [
  'host',
  'port',
  'http_host',
  'http_port',
  'http_proxies',
  'quic_port',
  'workers',
];

/** The tables that only storage nodes read. */
export const STORAGE_TABLES: readonly string[] = [
  ...['bucket', 'vault', 'site', 'watermark', 'reclaim', 'compaction', 'segments'],
  ...['repair', 'scrub', 'orphans', 'lifecycle', 'metadata_copies', 'shared_nats'],
];

export function refuseUnusedSettings(nodes: readonly Node[], root: Section): void {
  if (root.has('host')) return;
  const stores = nodes.some(({ storage }) => storage !== undefined);
  const serves = nodes.some(({ gateway }) => gateway !== undefined);
  if (stores && !serves) refuseListeners(root);
  const unused = serves && !stores ? STORAGE_TABLES.find((name) => root.has(name)) : undefined;
  if (unused === undefined) return;
  const remedy = 'Remove it here, and set it in the files of the storage nodes.';
  root.refuse(`[${unused}]`, 'has no effect on a gateway without storage', remedy);
}

function refuseListeners(root: Section): void {
  const problem = 'has no effect, because no node of this file serves S3 over HTTP';
  const remedy = 'Remove it, or set s3 = true in a [[storage]] entry.';
  const s3 = root.child('s3');
  const key = LISTENER_KEYS.find((name) => s3.has(name));
  if (key !== undefined) s3.refuse(key, problem, remedy);
  // A file that names its cluster does not list the other nodes, which may serve the websites.
  if (root.has('website') && !root.has('cluster_id')) root.refuse('[website]', problem, remedy);
}
