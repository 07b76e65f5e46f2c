// Refuses a command line whose selection of a cluster is empty, a stray word or a contradiction, before any
// handler runs, and compares selections. commands/cluster-access.ts applies the order of `predastore help
// connect`.

import { misuse, type Flags } from './command.ts';
import { isClusterFile } from './local/config-file.ts';

export interface Selection {
  readonly flags: Flags;
  readonly cluster: string | undefined;
}

/** option-rules.ts refuses an option with an empty value. */
export function refuseUnclearSelection({
  flags,
  cluster,
  usage,
}: Selection & { readonly usage: string }): void {
  if (cluster === '') throw emptySelector('CLUSTER');
  // For a missing configuration file, the handler says where it has looked.
  if (cluster !== undefined && !cluster.endsWith('.toml') && !isClusterFile(cluster))
    throw misuse(
      `unexpected argument "${cluster}". CLUSTER is a configuration file, or a sample such as 3node. ${usage}`,
    );
  if (flags['config-dir'] !== undefined && cluster !== undefined)
    throw misuse(`--config-dir and ${cluster} both name a cluster. Keep one of them.`);
}

export function emptySelector(name: string): Error {
  return misuse(`${name} is empty. Give it a value, or leave it out to use the default.`);
}

export function namesCluster({ flags, cluster }: Selection): boolean {
  return (cluster ?? flags['config-dir'] ?? flags['nats']) !== undefined;
}

/** Whether two lists of NATS URLs have a server in common, and therefore name one cluster. */
export function shareServer(some: readonly string[], others: readonly string[]): boolean {
  return some.some((url) => others.map(addressOf).includes(addressOf(url)));
}

/** Without the protocol and a password. */
export function addressOf(url: string): string {
  return url.trim().replace(/^(\w+:\/\/)?(.*@)?/, '');
}
