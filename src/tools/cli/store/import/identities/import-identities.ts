// Runs `predastore import --iam`: reads MinIO's export, and imports its identities as an operator.

import { createReadStream } from 'node:fs';
import { messageOf } from '../../../../../base/core/errors.ts';
import { ACCOUNT_ID_PATTERN } from '../../../../../base/core/ids.ts';
import type { Environment } from '../../../../../net/client/environment.ts';
import type { IMPORT } from '../../../declarations/import.ts';
import type { Input } from '../../../input.ts';
import { CommandError, EXIT, misuse } from '../../../command.ts';
import { clusterAccess, type ClusterAccess } from '../../../commands/cluster-access.ts';
import { NodeCalls } from '../../../commands/node-calls.ts';
import { warnOfStoppedSchedules } from '../../../commands/stopped-schedules.ts';
import { ACCESS } from '../../../shared-options.ts';
import { journalDirectories } from '../../journal-directory.ts';
import { shareServer } from '../../../cluster-selectors.ts';
import { minioBuckets } from '../minio-buckets.ts';
import { Acceptances } from './acceptances.ts';
import { applyIdentities } from './apply-identities.ts';
import { ARCHIVE_BYTES_MAX, ArchiveTooLarge } from './archive-limits.ts';
import { DIFFERENCES } from './differences.ts';
import { IdentityReport } from './identity-report.ts';
import { ArchiveTooOld, FIRST_COMPLETE_RELEASE, readExport, type MinioExport } from './minio-export.ts';
import { planIdentities, type PlannedIdentity } from './plan-identities.ts';
import { ArchiveProblem } from './zip-archive.ts';

type Flags = Input<typeof IMPORT>['flags'];

const OPTIONS = [
  ...['iam', 'root-user', 'dry-run', 'delete', 'accept', 'state', 'account', 'json', 'quiet'],
  ...Object.keys(ACCESS.options).map((syntax) => syntax.replace(/^--| .*/g, '')),
];

/** Resolves with the exit code: zero if no application loses access. */
export async function importIdentities(
  file: string,
  { flags, environment }: Input<typeof IMPORT>,
): Promise<number> {
  const other = Object.keys(flags).find((option) => !OPTIONS.includes(option));
  if (other !== undefined)
    throw misuse(`--${other} does not apply to --iam. Import buckets and identities with separate commands.`);
  const accepted = new Acceptances(flags.accept ?? []);
  const { found, planned } = await planFor(file, flags);
  const access = operatorAccess(flags, environment);
  const account = accountOf(flags, environment, access);
  const journals = await journalDirectories(flags.state, environment);
  const bucketsFromMinio = await minioBuckets(journals, { servers: access.natsUrls, account });
  const report = new IdentityReport();
  const calls = await NodeCalls.connect(access);
  try {
    const [isDryRun, deletes] = [flags['dry-run'] === true, flags.delete === true];
    const knowsRootUser = flags['root-user'] !== undefined;
    await applyIdentities(planned, {
      calls,
      account,
      report,
      isDryRun,
      deletes,
      knowsRootUser,
      accepted,
      bucketsFromMinio,
    });
    if (!isDryRun) await warnOfStoppedSchedules(calls);
  } finally {
    await calls.close();
  }
  const hasExternalGroups = [...found.groupPolicies.keys()].some((group) => !found.groups.has(group));
  if (found.externalPolicies.size > 0 || hasExternalGroups) report.list(DIFFERENCES.externalUsers);
  for (const value of accepted.unused) report.list(DIFFERENCES.unusedAcceptance(value));
  return report.print(flags, account);
}

function rootUserOf({ 'root-user': name }: Flags, { users }: MinioExport): string | undefined {
  if (name === undefined || (name !== '' && !users.has(name))) return name;
  const problem = name === '' ? 'the name is empty' : `${name} is an ordinary user in the archive`;
  throw misuse(`--root-user: ${problem}. Give the value of MinIO's MINIO_ROOT_USER, or omit the option.`);
}

async function planFor(
  file: string,
  flags: Flags,
): Promise<{ readonly found: MinioExport; readonly planned: readonly PlannedIdentity[] }> {
  try {
    const found = readExport(await bytesIn(file));
    return { found, planned: planIdentities(found, rootUserOf(flags, found)) };
  } catch (error) {
    if (!(error instanceof ArchiveProblem)) throw error;
    throw new CommandError(
      EXIT.failed,
      `${file === '-' ? 'the standard input' : file} is not a usable export of MinIO's identities: ${error.message}. ${remedyFor(error)}. Nothing was changed.`,
    );
  }
}

function remedyFor(problem: ArchiveProblem): string {
  if (problem instanceof ArchiveTooOld)
    return `Upgrade MinIO to ${FIRST_COMPLETE_RELEASE} or later, and export again`;
  return problem instanceof ArchiveTooLarge
    ? 'Remove unused identities and policies at MinIO, or simplify the policies, and export again'
    : 'Create one with "mc admin cluster iam export ALIAS"';
}

async function bytesIn(file: string): Promise<Buffer> {
  if (file === '-' && process.stdin.isTTY)
    throw misuse('--iam - reads the archive from a pipe. With kubectl or docker, use exec -i without -t.');
  const chunks: Buffer[] = [];
  let bytes = 0;
  try {
    for await (const chunk of (file === '-'
      ? process.stdin
      : createReadStream(file)) as AsyncIterable<Buffer>) {
      bytes += chunk.length;
      if (bytes > ARCHIVE_BYTES_MAX) break;
      chunks.push(chunk);
    }
  } catch (error) {
    throw misuse(`--iam ${file}: ${messageOf(error)}`, error);
  }
  if (bytes > ARCHIVE_BYTES_MAX) throw new ArchiveProblem(`it is larger than ${ARCHIVE_BYTES_MAX} bytes`);
  return Buffer.concat(chunks);
}

/** Throws if NATS_URL would send the buckets to another cluster than the one that an operator finds. */
function operatorAccess(flags: Flags, environment: Environment): ClusterAccess {
  const access = clusterAccess({ flags, cluster: undefined }, environment);
  const given = (flags.nats ?? flags['config-dir']) === undefined ? (environment['NATS_URL'] ?? '') : '';
  if (given === '' || shareServer(given.split(','), access.natsUrls)) return access;
  throw misuse(
    '--iam needs an operator of the cluster that NATS_URL names. Run it on a node of that cluster, or add --nats and the --nkey of an operator.',
  );
}

/** The account that an import of buckets uses. */
function accountOf(flags: Flags, environment: Environment, { config }: ClusterAccess): string {
  const given = flags.account ?? environment['PREDASTORE_ACCOUNT'] ?? '';
  const account = given === '' ? config?.credentials[0]?.accountId : given;
  if (account !== undefined && ACCOUNT_ID_PATTERN.test(account)) return account;
  throw misuse('--iam needs the account that owns the buckets: pass --account with a name or twelve digits');
}
