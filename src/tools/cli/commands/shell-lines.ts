// Builds shell commands for `eval "$(predastore …)"` or for pasting into sh, bash or zsh. They contain no
// comments, because interactive zsh runs a pasted comment as a command.

import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import type { LocalCluster } from '../local/local-cluster.ts';
import { servingNodes } from './clusters.ts';

const PLAIN = /^[\w./:,@%+=-]+$/;

/** Sets a variable for the programs that the shell starts. */
export function exportLine(name: string, value: string): string {
  return `export ${name}=${shellWord(value)}`;
}

/** Quotes a value if the shell needs that. */
export function shellWord(value: string): string {
  return PLAIN.test(value) ? value : `'${value.replaceAll("'", "'\\''")}'`;
}

export type Variables = Readonly<Record<string, string | undefined>>;

/** Sets the variables that have a value. */
export function exportLines(variables: Variables): readonly string[] {
  return Object.entries(variables).flatMap(([name, value]) =>
    value === undefined ? [] : [exportLine(name, value)],
  );
}

/**
 * AWS CLI does not read AWS_ENDPOINT_URL before 1.29 and 2.13, which distributions still ship, and would talk
 * to Amazon: a function tells it where to go. An alias of that name would not let it be defined. The line
 * begins with an export because `eval $(…)` without quotes makes one line of all.
 */
const AWS_FUNCTION = `export AWS_EC2_METADATA_DISABLED=true; unset AWS_SESSION_TOKEN; unalias aws 2>/dev/null || :; eval 'aws() { command aws --endpoint-url "\${AWS_ENDPOINT_URL:?}" "$@"; }'`;

/**
 * Sets the variables of AWS tools. If they include no AWS_CA_BUNDLE, one that still names `ownCaFile` is
 * unset, because the tools would trust nothing else. The shell compares them, since sudo does not pass the
 * variable on.
 */
export function awsSetupLines(variables: Variables, ownCaFile?: string): readonly string[] {
  const isStale = variables['AWS_CA_BUNDLE'] === undefined && ownCaFile !== undefined;
  const unset = isStale
    ? `; test "\${AWS_CA_BUNDLE-}" != ${shellWord(ownCaFile)} || unset AWS_CA_BUNDLE`
    : '';
  return [...exportLines(variables), AWS_FUNCTION + unset];
}

/** Makes AWS tools use the cluster. */
export function awsLines(cluster: LocalCluster, caFile?: string, self?: number): readonly string[] {
  return awsSetupLines(awsVariables(cluster, caFile, self));
}

/** AWS_CA_BUNDLE has a value only if the file exists, because the AWS CLI fails otherwise. */
export function awsVariables(
  cluster: LocalCluster,
  caFile = cluster.certificates.caFile,
  self?: number,
): Variables {
  const serving = servingNodes(cluster);
  const node = serving.find((id) => id === self) ?? serving[0];
  const [credential] = cluster.config.credentials;
  return {
    AWS_ENDPOINT_URL: node && cluster.endpoint(node),
    AWS_ACCESS_KEY_ID: credential?.accessKeyId,
    AWS_SECRET_ACCESS_KEY: credential?.secretAccessKey,
    AWS_DEFAULT_REGION: cluster.config.region,
    AWS_CA_BUNDLE: existsSync(caFile) ? resolve(caFile) : undefined,
  };
}
