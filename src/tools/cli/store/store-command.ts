// Runs an object command: connects to the cluster, and maps errors to messages and exit codes.

import { MIB } from '../../../base/core/limits.ts';
import {
  connectStore,
  optionsFrom,
  type Store,
  type Environment,
  type FoundOptions,
} from '../../../net/client/index.ts';
import { S3Error, isS3Error } from '../../../contracts/s3-errors.ts';
import type { BUCKET_ADD, BUCKET_REMOVE } from '../declarations/bucket.ts';
import type { LS, RM } from '../declarations/objects.ts';
import type { Context, Input } from '../input.ts';
import { EXIT, misuse } from '../command.ts';
import type { Output } from './output.ts';

type Flags = Input<typeof LS>['flags'] & Input<typeof RM>['flags'] & Input<typeof BUCKET_REMOVE>['flags'];

export interface Session {
  readonly store: Store;
  readonly output: Output;
  readonly flags: Flags;
  /** The value of `--version-id`, as a member of a request. */
  readonly version: { readonly VersionId?: string };
  readonly isDryRun: boolean;
  /** Prints to standard error, even with `--quiet`. */
  readonly warn: (code: string, message: string) => void;
}

/** Handlers check their arguments first, so that a usage error is reported even if no server answers. */
export async function withStore(
  input: Context & { readonly flags: Flags },
  run: (session: Session) => Promise<void>,
): Promise<number> {
  const { flags, environment } = input;
  const { 'version-id': versionId } = flags;
  const output = input.output(flags.json === true, flags.quiet === true);
  const store = await openStore(flags, environment);
  try {
    const version = versionId === undefined ? {} : { VersionId: versionId };
    const warn = (Code: string, Message: string): void =>
      input
        .output(output.json, false)
        .log(output.json ? JSON.stringify({ Code, Message }) : `predastore: warning: ${Message}`);
    await run({ store, output, flags, version, isDryRun: flags['dry-run'] === true, warn });
    return EXIT.ok;
  } catch (error) {
    if (!isS3Error(error)) throw withFileName(error);
    printError(input.output(output.json, false), error);
    return exitCodeOf(error);
  } finally {
    await store.close();
  }
}

function printError(output: Output, error: S3Error): void {
  const hint = HINTS[error.code];
  if (output.json) output.log(JSON.stringify({ Code: error.code, Message: error.message, ...error.fields }));
  else {
    output.log(`predastore: ${error.message} (${error.code})`);
    if (hint !== undefined) output.log(hint);
  }
}

const HINTS: Readonly<Record<string, string | undefined>> = {
  AccessDenied:
    'Is the account right? Set PREDASTORE_ACCOUNT or --account (a name or 12 digits); if the cluster requires signed requests, add --sign.',
  BucketNotEmpty: '`predastore bucket remove --force` removes the objects first.',
  ServiceUnavailable: '`nats micro ls` and `predastore status` show which nodes are up.',
};

/** Errors of the file system, in words and with the name of the file. */
function withFileName(error: unknown): unknown {
  const problem = fileProblemOf(error);
  return problem === undefined ? error : misuse(problem);
}

/** Undefined unless the file system has refused a path. */
export function fileProblemOf(error: unknown): string | undefined {
  if (typeof error !== 'object' || error === null || !('path' in error) || !('code' in error))
    return undefined;
  const words = FILE_PROBLEMS[String(error.code)];
  // The `path` of a failed rename is the temporary file.
  return words === undefined ? undefined : `${String('dest' in error ? error.dest : error.path)}: ${words}`;
}

const FILE_PROBLEMS: Readonly<Record<string, string | undefined>> = {
  ENOENT: 'there is no such file or folder',
  EACCES: 'permission denied',
  ENOTDIR: 'that is not a folder',
  EISDIR: 'that is a folder',
  EEXIST: 'that exists already',
  EPERM: 'permission denied',
  ENAMETOOLONG: 'the name is too long',
  EINVAL: 'the file system refuses that name',
  ELOOP: 'its symbolic links form a loop',
  EROFS: 'the file system is read-only',
};

export function exitCodeOf({ code, status }: S3Error): number {
  if (status === 404) return EXIT.missing;
  if (status === 403) return EXIT.denied;
  return status >= 500 || code === 'RequestTimeout' ? EXIT.unavailable : EXIT.failed;
}

const CONNECT_TIMEOUT_MS = 5_000;

type ConnectionOptions = Omit<Input<typeof BUCKET_ADD>['flags'], 'json' | 'quiet'>;

/** The options that ask for the cluster's own files, even if NATS_URL is set. */
const CLUSTER_OPTIONS = ['config-dir', 'encryption-key-file', 'cluster-key-file'] as const;

type VariableOption = Exclude<keyof ConnectionOptions, (typeof CLUSTER_OPTIONS)[number]>;

const VARIABLES: Readonly<Record<VariableOption, string>> = {
  nats: 'NATS_URL',
  nkey: 'NATS_NKEY',
  creds: 'NATS_CREDS',
  account: 'PREDASTORE_ACCOUNT',
  ca: 'NATS_CA',
  'inbox-prefix': 'NATS_INBOX_PREFIX',
  sign: 'PREDASTORE_SIGN',
};

/** Standard input up to this size is a single PUT. */
const PART_BYTES = 16 * MIB;

export async function openStore(options: ConnectionOptions, environment: Environment): Promise<Store> {
  // By default the client waits a minute for a node. A command reports an unreachable store within seconds.
  return connectStore({
    attempts: 4,
    partSizeBytes: PART_BYTES,
    ...(await connectionOf(options, environment)),
  });
}

/** Without a NATS address, the cluster that operator commands find supplies the defaults. */
export async function connectionOf(
  options: ConnectionOptions,
  environment: Environment,
): Promise<FoundOptions> {
  const named = CLUSTER_OPTIONS.flatMap((name) =>
    options[name] === undefined ? [] : [[name, options[name]] as const],
  );
  const address = options.nats ?? environment['NATS_URL'] ?? '';
  if (address !== '' && named.length === 0) return storeOptionsOf(options, environment);
  // --config-dir outranks the variable, but not the flag.
  const isOutranked = options.nats === undefined && options['config-dir'] !== undefined;
  const servers = address !== '' && !isOutranked && { nats: address };
  const { nodeStoreOptions } = await import('./node-store-options.ts');
  const found = await nodeStoreOptions({ ...Object.fromEntries(named), ...servers }, environment);
  return { ...found, ...storeOptionsOf(options, { ...environment, NATS_URL: found.servers.join(',') }) };
}

/**
 * A flag overrides its environment variable. Secrets come from files or the environment, never from the
 * command line, where other users could see them.
 */
export function storeOptionsOf(options: ConnectionOptions, environment: Environment): FoundOptions {
  const variables: Record<string, string | undefined> = { ...environment };
  // A login on the command line overrides one in the environment.
  if (options.creds !== undefined) delete variables['NATS_NKEY'];
  for (const name of Object.keys(VARIABLES) as VariableOption[]) {
    const value = options[name];
    if (value !== undefined) variables[VARIABLES[name]] = value === true ? '1' : String(value);
  }
  const found = optionsFrom(variables);
  return { ...found, name: 'predastore command', connectTimeoutMs: CONNECT_TIMEOUT_MS };
}
