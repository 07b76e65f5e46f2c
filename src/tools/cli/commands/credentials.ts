// `predastore keygen` generates the encryption key, and `client-key`, `nats-users` and `ca` export the
// credentials that are derived from the cluster key.
//
// The NKEY of a role works on the embedded NATS servers, and on external servers that have the users from
// `nats-users`. A seed is written to a file that only its owner can read, and is never printed.

import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { deriveNkey, type NatsRole } from '../../../net/bus/nkey.ts';
import {
  INBOX_PREFIX,
  NATS_ROLES,
  nscCommand,
  permissionsConf,
} from '../../../cluster/nats-server/nats-permissions.ts';
import { PRIVATE_MODE, PUBLIC_MODE, replaceFile } from '../../../base/platform/atomic-file.ts';
import { createMasterKey } from '../../../base/platform/master-key.ts';
import { systemRandom } from '../../../base/platform/random.ts';
import type { CA, CLIENT_KEY, KEYGEN, NATS_USERS } from '../declarations/credentials.ts';
import type { Input } from '../input.ts';
import { misuse, report } from '../command.ts';
import { clusterAccess, type ClusterAccess } from './cluster-access.ts';
import { exportLines, type Variables } from './shell-lines.ts';

export async function clientKey(input: Input<typeof CLIENT_KEY>): Promise<number> {
  // Use an absolute path, because the shell may change its directory later.
  const file = resolve(input.args[0] ?? '');
  const role = roleOf(input.flags.role ?? 'client');
  const access = clusterAccess(input);
  const seed = await access.withClusterKey((key) => deriveNkey(key, role).seed);
  await replaceFile(file, `${seed}\n`, PRIVATE_MODE);
  if (access.natsEncrypted || role === 'operator')
    await replaceFile(caFileOf(file), await caBundle(access), PUBLIC_MODE);
  const environment = {
    ...natsVariables(access, file, role),
    ...(role === 'operator' && operatorVariables(access, file)),
  };
  report(input.flags, { file, role, environment }, [
    ...exportLines(environment),
    `# nats --inbox-prefix=${INBOX_PREFIX[role]} …: the only inboxes this key may read`,
  ]);
  return 0;
}

/** For `nats`, the commands on the store and client libraries. */
function natsVariables(access: ClusterAccess, file: string, role: NatsRole): Variables {
  return {
    NATS_URL: access.natsUrls.join(','),
    NATS_NKEY: file,
    NATS_CA: access.natsEncrypted ? caFileOf(file) : undefined,
    NATS_INBOX_PREFIX: INBOX_PREFIX[role],
    PREDASTORE_ACCOUNT: access.config?.credentials[0]?.accountId,
  };
}

/**
 * The variables for admin commands on a machine that has neither the configuration nor the encryption key.
 */
function operatorVariables(access: ClusterAccess, file: string): Variables {
  // Without the configuration the scheme has to say that connections are encrypted.
  const urls = access.natsUrls.map((url) => (access.natsEncrypted ? url.replace(/^nats:/, 'tls:') : url));
  return { PREDASTORE_NATS: urls.join(','), PREDASTORE_NKEY: file, PREDASTORE_CA: caFileOf(file) };
}

function caFileOf(keyFile: string): string {
  return `${keyFile}.ca.pem`;
}

/** The CA certificates of the NATS servers and of the S3 endpoints, in PEM format. */
async function caBundle(access: ClusterAccess): Promise<string> {
  const { natsAuthorityPem } = await import('../../../net/pki/nats-certificates.ts');
  const { s3AuthorityPem } = await import('../../../net/pki/s3-authority.ts');
  const ours = await access.withClusterKey(async (key) => [
    await natsAuthorityPem(key),
    await s3AuthorityPem(key),
  ]);
  const foreign = access.config?.nats.tls?.caFile;
  const theirs = foreign === undefined ? [] : [await readFile(foreign, 'utf8')];
  return [...ours, ...theirs].join('');
}

function roleOf(name: string): NatsRole {
  const role = NATS_ROLES.find((known) => known === name);
  if (role !== undefined) return role;
  throw misuse(`--role must be one of ${NATS_ROLES.join(', ')}, got "${name}"`);
}

export async function natsUsers(input: Input<typeof NATS_USERS>): Promise<number> {
  if (input.flags.nsc === true) {
    const commands = NATS_ROLES.map((role) => nscCommand(role));
    report(
      input.flags,
      { commands },
      commands.flatMap((command) => [...command.split('\n'), '']),
    );
    return 0;
  }
  const users = await clusterAccess(input).withClusterKey((key) =>
    NATS_ROLES.map((role) => ({
      role,
      nkey: deriveNkey(key, role).publicKey,
      inbox_prefix: INBOX_PREFIX[role],
    })),
  );
  const lines = [
    '# For nats.conf: inside `authorization { … }`, or inside an account of yours that has JetStream enabled.',
    'users: [',
    ...users.flatMap(({ role, nkey, inbox_prefix: prefix }) => [
      `  # ${role}: inbox prefix ${prefix}; its seed: predastore client-key --role ${role} FILE`,
      ...`  { nkey: ${nkey}, permissions: ${permissionsConf(role, '  ')} }`.split('\n'),
    ]),
    ']',
  ];
  report(input.flags, { users, nats_conf: `${lines.join('\n')}\n` }, lines);
  return 0;
}

export async function ca(input: Input<typeof CA>): Promise<number> {
  const { s3AuthorityPem } = await import('../../../net/pki/s3-authority.ts');
  const access = clusterAccess(input);
  const pem = await (input.flags['with-nats'] === true
    ? caBundle(access)
    : access.withClusterKey(s3AuthorityPem));
  report(input.flags, { pem }, pem.trimEnd().split('\n'));
  return 0;
}

export async function keygen({ flags, args: [file = ''] }: Input<typeof KEYGEN>): Promise<number> {
  await createMasterKey(file, systemRandom);
  report(flags, { file }, [
    `${file}: written. Copy it to every node, and somewhere safe: without it the data cannot be read.`,
  ]);
  return 0;
}
