// Describes the settings of a node's file for the other nodes, and finds where two files differ.
//
// A setting that the cluster stores is not compared, because it replaces the value of every file. Settings
// that may contain secrets, and long values, are published as digests keyed with the cluster key.

import { createHmac } from 'node:crypto';
import { deriveSecret } from '../../base/platform/master-key.ts';
import type { ClusterRecord } from '../../contracts/cluster-record.ts';
import type { Config, NodeConfig } from '../../contracts/config/config.ts';
import {
  appliesTo,
  effectiveText,
  nameInFile,
  OPTIONAL_TABLES,
  settingKey,
  sharedKeysOf,
} from '../../contracts/config/setting-keys.ts';
import type { NodeRecord } from '../../contracts/records.ts';

const DIGEST_CHARACTERS = 16;
const VALUE_CHARACTERS_MAX = 64;
export const ERASURE = '[rs]';

/** Values or digests by their names in the file, such as `[s3] domains`. */
export type FileDescription = NonNullable<NodeRecord['settings']>;

/** It leaves out what a node with these roles does not read. */
export function describeFile(file: Config, node: NodeConfig, clusterKey: Uint8Array): FileDescription {
  const secret = deriveSecret(clusterKey, 'settings digest v1');
  const digestOf = (entries: readonly unknown[]): string => {
    const sorted = entries.map((entry) => JSON.stringify(entry)).sort();
    return createHmac('sha256', secret).update(sorted.join('\n')).digest('hex').slice(0, DIGEST_CHARACTERS);
  };
  const values = sharedKeysOf(file, node).map((known) => {
    const value = effectiveText(file, known);
    return [nameInFile(known.key), value.length > VALUE_CHARACTERS_MAX ? digestOf([value]) : value] as const;
  });
  const tables = OPTIONAL_TABLES.filter((name) => appliesTo(name, node)).map(
    (name) => [`[${name}]`, Object.hasOwn(file.input.table, name) ? 'present' : 'absent'] as const,
  );
  const description = {
    ...Object.fromEntries([...values, ...tables]),
    '[[auth]]': digestOf(file.credentials),
    ...(node.gateway && { '[s3] metrics_token_file': digestOf([file.s3.metricsToken ?? '']) }),
    ...(node.storage && {
      '[[bucket]]': digestOf(file.buckets),
      '[[site]]': digestOf(file.sites.map(({ caFile: _, ...site }) => site)),
      ...(file.namesErasure && { [ERASURE]: codeText(file.erasure) }),
    }),
  };
  secret.fill(0);
  return description;
}

export function codeText({ dataShards, parityShards, writeFloor }: Config['erasure']): string {
  return `${dataShards}+${parityShards} with write floor ${writeFloor}`;
}

/** One sentence for each setting of `own` that a member has described differently. */
export function fileDifferences(
  own: FileDescription | undefined,
  members: readonly Pick<NodeRecord, 'id' | 'settings'>[],
  record: ClusterRecord | undefined,
): readonly string[] {
  return Object.entries(own ?? {}).flatMap(([name, value]) => {
    const others = members.filter(({ settings }) => (settings?.[name] ?? value) !== value);
    if (others.length === 0) return [];
    const key = name.replace(/^\[(.+)\] /, '$1.');
    if (Object.hasOwn(record?.settings ?? {}, key)) return [];
    if (name === ERASURE && record !== undefined && record.erasureFromFiles !== true) return [];
    const remedy =
      settingKey(key)?.scope === 'cluster'
        ? `See the values with "predastore config get ${key}", and choose one with "predastore config set ${key} VALUE".`
        : 'Make the files agree, and restart the nodes whose file changes.';
    const ids = others.map(({ id }) => id).join(', ');
    return `The file differs in ${name} from the file with which node ${ids} last started. ${remedy}`;
  });
}
