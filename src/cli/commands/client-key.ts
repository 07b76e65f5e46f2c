// `predastore client-key` writes the NKEY of a role. The key works on the embedded NATS servers, and on
// external servers that have the users from `predastore nats-users`.
//
// The seed is written to a file that only its owner can read, and is never printed.

import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { deriveNkey, type NatsRole } from '../../bus/nkey.ts';
import { PredastoreError } from '../../core/errors.ts';
import { INBOX_PREFIX, NATS_ROLES } from '../../nats-server/nats-permissions.ts';
import { PRIVATE_MODE, PUBLIC_MODE, replaceFile } from '../../platform/atomic-file.ts';
import { ACCESS_HELP, ACCESS_OPTIONS, clusterAccess, type ClusterAccess } from './cluster-access.ts';
import { parseLine, say, type Command } from './command.ts';
import { exportLine } from './shell-lines.ts';

export const clientKey: Command = {
  parameters: '[--role client|operator|gateway|node] FILE [CLUSTER]',
  summary: 'write a NATS key for a role; a client key may only call s3.*',
  details: `An operator key can also run \`status\`, \`repair\`, \`node\` and the like from any machine.\nProtect it like the key of a node.\n\n${ACCESS_HELP}`,
  run: async (args) => {
    const options = { ...ACCESS_OPTIONS, role: { type: 'string', default: 'client' } } as const;
    const { values, positionals } = parseLine(args, options);
    const [named, ...names] = positionals;
    if (named === undefined)
      throw new PredastoreError('invalid-config', 'name the file: predastore client-key FILE [CLUSTER]');
    // The lines are for a shell that may go elsewhere.
    const file = resolve(named);
    const role = roleOf(values.role);
    const access = clusterAccess(values, names);
    const seed = await access.withClusterKey((key) => deriveNkey(key, role).seed);
    await replaceFile(file, `${seed}\n`, PRIVATE_MODE);
    const lines = role === 'operator' ? await operatorLines(access, file) : [];
    for (const line of [...(await natsLines(access, file, role)), ...lines]) say(line);
    say(`# nats --inbox-prefix=${INBOX_PREFIX[role]} …: the only inboxes this key may read`);
    return 0;
  },
};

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
  throw new PredastoreError(
    'invalid-config',
    `--role must be one of ${NATS_ROLES.join(', ')}, got "${name}"`,
  );
}
