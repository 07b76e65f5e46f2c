// `predastore keygen` generates the encryption key, and `client-key`, `nats-users` and `ca` export the
// credentials that are derived from the cluster key.
//
// The NKEY of a role works on the embedded NATS servers, and on external servers that have the users from
// `nats-users`. A seed is written to a file that only its owner can read, and is never printed.

import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { deriveNkey, type NatsRole } from '../../bus/nkey.ts';
import { INBOX_PREFIX, NATS_ROLES, nscCommand, permissionsConf } from '../../nats-server/nats-permissions.ts';
import { PRIVATE_MODE, PUBLIC_MODE, replaceFile } from '../../platform/atomic-file.ts';
import { createMasterKey } from '../../platform/master-key.ts';
import { systemRandom } from '../../platform/random.ts';
import type { Input } from '../command-table.ts';
import { misuse, say } from '../command.ts';
import { clusterAccess, type ClusterAccess } from './cluster-access.ts';
import { exportLine } from './shell-lines.ts';

export async function clientKey(input: Input<'client-key'>): Promise<number> {
  // The lines are for a shell that may go elsewhere.
  const file = resolve(input.args[0] ?? '');
  const role = roleOf(input.flags.role ?? 'client');
  const access = clusterAccess(input);
  const seed = await access.withClusterKey((key) => deriveNkey(key, role).seed);
  await replaceFile(file, `${seed}\n`, PRIVATE_MODE);
  const lines = role === 'operator' ? await operatorLines(access, file) : [];
  say(...(await natsLines(access, file, role)), ...lines);
  say(`# nats --inbox-prefix=${INBOX_PREFIX[role]} …: the only inboxes this key may read`);
  return 0;
}

/** For `nats`, the commands on the store and client libraries. */
async function natsLines(access: ClusterAccess, file: string, role: NatsRole): Promise<readonly string[]> {
  const caFile = `${file}.ca.pem`;
  if (access.natsEncrypted) await writeAuthorities(access, caFile);
  const account = access.config?.credentials[0]?.accountId;
  return [
    exportLine('NATS_URL', access.natsUrls.join(',')),
    exportLine('NATS_NKEY', file),
    ...(access.natsEncrypted ? [exportLine('NATS_CA', caFile)] : []),
    exportLine('NATS_INBOX_PREFIX', INBOX_PREFIX[role]),
    ...(account === undefined ? [] : [exportLine('PREDASTORE_ACCOUNT', account)]),
  ];
}

/**
 * For the commands that look after a cluster, on machines that have neither its configuration nor its
 * encryption key.
 */
async function operatorLines(access: ClusterAccess, file: string): Promise<readonly string[]> {
  const caFile = `${file}.ca.pem`;
  await writeAuthorities(access, caFile);
  // Without the configuration the scheme has to say that connections are encrypted.
  const urls = access.natsUrls.map((url) => (access.natsEncrypted ? url.replace(/^nats:/, 'tls:') : url));
  return [
    exportLine('PREDASTORE_NATS', urls.join(',')),
    exportLine('PREDASTORE_NKEY', file),
    exportLine('PREDASTORE_CA', caFile),
  ];
}

/** Whom to trust, in one file: NATS servers and S3 endpoints have an authority each. */
async function writeAuthorities(access: ClusterAccess, caFile: string): Promise<void> {
  const { natsAuthorityPem } = await import('../../pki/nats-certificates.ts');
  const { s3AuthorityPem } = await import('../../pki/s3-authority.ts');
  const ours = await access.withClusterKey(async (key) => [
    await natsAuthorityPem(key),
    await s3AuthorityPem(key),
  ]);
  const foreign = access.config?.nats.tls?.caFile;
  const theirs = foreign === undefined ? [] : [await readFile(foreign, 'utf8')];
  await replaceFile(caFile, [...ours, ...theirs].join(''), PUBLIC_MODE);
}

function roleOf(name: string): NatsRole {
  const role = NATS_ROLES.find((known) => known === name);
  if (role !== undefined) return role;
  throw misuse(`--role must be one of ${NATS_ROLES.join(', ')}, got "${name}"`);
}

export async function natsUsers(input: Input<'nats-users'>): Promise<number> {
  if (input.flags.nsc === true) {
    for (const role of NATS_ROLES) say(`${nscCommand(role)}\n`);
    return 0;
  }
  const publicKeys = await clusterAccess(input).withClusterKey((key) =>
    NATS_ROLES.map((role) => [role, deriveNkey(key, role).publicKey] as const),
  );
  say(
    '# For nats.conf: inside `authorization { … }`, or inside an account of yours that has JetStream enabled.',
  );
  say('users: [');
  for (const [role, publicKey] of publicKeys) {
    say(
      `  # ${role}: inbox prefix ${INBOX_PREFIX[role]}; its seed: predastore client-key --role ${role} FILE`,
    );
    say(`  { nkey: ${publicKey}, permissions: ${permissionsConf(role, '  ')} }`);
  }
  say(']');
  return 0;
}

export async function ca(input: Input<'ca'>): Promise<number> {
  const { s3AuthorityPem } = await import('../../pki/s3-authority.ts');
  process.stdout.write(await clusterAccess(input).withClusterKey(s3AuthorityPem));
  return 0;
}

export async function keygen({ args: [file = ''] }: Input<'keygen'>): Promise<number> {
  await createMasterKey(file, systemRandom);
  say(`${file}: written. Copy it to every node, and somewhere safe: without it the data cannot be read.`);
  return 0;
}
