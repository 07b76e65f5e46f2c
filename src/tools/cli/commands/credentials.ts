// `predastore keygen` generates the encryption key, and `client-key`, `nats-users` and `ca` export the
// credentials that are derived from the cluster key.
//
// The NKEY of a role works on the embedded NATS servers, and on external servers that have the users from
// `nats-users`. A seed is written to a file that only its owner can read, and is never printed.

import { basename, dirname, join, resolve } from 'node:path';
import { deriveNkey, type DebugRole, type NatsRole } from '../../../net/bus/nkey.ts';
import {
  INBOX_PREFIX,
  NATS_ROLES,
  nscCommand,
  permissionsConf,
} from '../../../cluster/nats-server/nats-permissions.ts';
import { PRIVATE_MODE, PUBLIC_MODE, replaceFile } from '../../../base/platform/atomic-file.ts';
import { readCaFile } from '../../../base/platform/pem.ts';
import { createMasterKey } from '../../../base/platform/master-key.ts';
import { systemRandom } from '../../../base/platform/random.ts';
import type { CA, CLIENT_KEY, KEYGEN, NATS_USERS } from '../declarations/credentials.ts';
import type { Input } from '../input.ts';
import { misuse, report } from '../command.ts';
import { printMessage } from '../terminal.ts';
import { accessToFiles, type ClusterAccess } from './cluster-access.ts';
import { exportLines, type Variables } from './shell-lines.ts';

const ROLES = [...NATS_ROLES, 'debug'] as const;

/**
 * If the file of NATS_CONTEXT is missing, as on another machine, the `nats` CLI fails and unselects the
 * user's own context. The line begins with an export because `eval $(…)` without quotes joins all lines.
 */
const CONTEXT_GUARD = 'export NATS_CONTEXT; test -r "$NATS_CONTEXT" || unset NATS_CONTEXT';

const WATCH_WARNING =
  'predastore: NATS counts `nats sub` as a responder. While it runs, requests for a stopped node time out instead of failing over at once.';

export async function clientKey(input: Input<typeof CLIENT_KEY>): Promise<number> {
  // Use an absolute path, because the shell may change its directory later.
  const file = resolve(input.args[0] ?? '');
  const role = roleOf(input.flags.role ?? 'client');
  const access = accessToFiles(input);
  await (role === 'debug' ? writeDebugSeeds(access, file) : writeSeed(access, role, file));
  const inboxPrefix = INBOX_PREFIX[role === 'debug' ? 'operator' : role];
  await replaceFile(contextFileOf(file), `${JSON.stringify({ inbox_prefix: inboxPrefix })}\n`, PUBLIC_MODE);
  if (access.natsEncrypted || role === 'operator')
    await replaceFile(caFileOf(file), await caBundle(access), PUBLIC_MODE);
  const environment = {
    ...natsVariables(access, file, inboxPrefix),
    ...(role === 'operator' && operatorVariables(access, file)),
  };
  report(input.flags, { file, role, environment }, [
    ...exportLines(environment),
    CONTEXT_GUARD,
    `# Without NATS_CONTEXT, use nats --inbox-prefix=${inboxPrefix} …`,
  ]);
  if (role === 'debug') printMessage(WATCH_WARNING);
  return 0;
}

async function writeDebugSeeds(access: ClusterAccess, file: string): Promise<void> {
  if ((access.config?.nats.urls.length ?? 0) > 0)
    throw misuse('only the embedded NATS servers have the role debug. Use a login of your own NATS servers.');
  await writeSeed(access, 'debug', file);
  await writeSeed(access, 'debug-system', `${file}.system`);
}

async function writeSeed(access: ClusterAccess, role: NatsRole | DebugRole, file: string): Promise<void> {
  const seed = await access.withClusterKey((key) => deriveNkey(key, role).seed);
  await replaceFile(file, `${seed}\n`, PRIVATE_MODE);
}

/** For `nats`, the commands on the store and client libraries. */
function natsVariables(access: ClusterAccess, file: string, inboxPrefix: string): Variables {
  return {
    NATS_URL: access.natsUrls.join(','),
    NATS_NKEY: file,
    NATS_CA: access.natsEncrypted ? caFileOf(file) : undefined,
    NATS_INBOX_PREFIX: inboxPrefix,
    NATS_CONTEXT: contextFileOf(file),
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

/**
 * The `nats` CLI has no variable for the inbox prefix, but reads it from a context. A context in a file of
 * its own leaves those of the user alone. The CLI refuses a name that has `..` or a backslash.
 */
function contextFileOf(keyFile: string): string {
  return join(dirname(keyFile), `${basename(keyFile)}.context.json`.replaceAll(/[.\\]+/g, '.'));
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
  const theirs = foreign === undefined ? [] : [await readCaFile(foreign)];
  return [...ours, ...theirs].join('');
}

function roleOf(name: string): (typeof ROLES)[number] {
  const role = ROLES.find((known) => known === name);
  if (role !== undefined) return role;
  throw misuse(`--role must be one of ${ROLES.join(', ')}, got "${name}"`);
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
  const users = await accessToFiles(input).withClusterKey((key) =>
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
  const access = accessToFiles(input);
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
