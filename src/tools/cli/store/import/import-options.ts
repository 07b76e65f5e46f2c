// Parses the options of `predastore import`: the source endpoint, its credentials, and what to copy.

import { instanceOf, undefinedOn } from '../../../../base/core/errors.ts';
import { matchesUnits, patternUnits } from '../../../../base/core/wildcard.ts';
import type { Config } from '../../../../contracts/config/config.ts';
import { loadConfig } from '../../../../contracts/config/load-config.ts';
import { accountsOfIam } from '../../../../cluster/start-identities.ts';
import { systemClock } from '../../../../base/platform/clock.ts';
import { silentLogger } from '../../../../base/platform/log.ts';
import { systemRandom } from '../../../../base/platform/random.ts';
import { trustedAuthorities } from '../../../../base/platform/trusted-authorities.ts';
import { readCaFile } from '../../../../base/platform/pem.ts';
import type { Environment } from '../../../../net/client/environment.ts';
import type { IMPORT } from '../../declarations/import.ts';
import type { Input } from '../../input.ts';
import { misuse } from '../../command.ts';
import { ITEM, objectFlag } from './listed-items.ts';
import { S3Source } from './s3-source.ts';
import { SETTINGS } from './setting-table.ts';
import type { Credentials } from '../../../../net/client/request-signer.ts';
import { wholeNumberIn } from '../../values/numbers.ts';

const AT_ONCE = { min: 16, max: 128 };
const AT_ONCE_MAX = 256;

type Options = Input<typeof IMPORT>['flags'];

export interface ImportOptions extends Options {
  readonly endpoint: URL;
  readonly atOnce: typeof AT_ONCE;
  readonly source: Config | undefined;
  readonly isImmutable: (key: string) => boolean;
}

/** Throws for a mistake on the command line. */
export function parseImport(options: Options): ImportOptions {
  const names = [...Object.keys(SETTINGS), ITEM.objectAcl, ITEM.checksum];
  const unknown = options.skip?.find((name) => !names.includes(name));
  if (unknown !== undefined) throw misuse(`--skip ${unknown}: the settings are ${names.join(', ')}`);
  return {
    ...options,
    accept: (options.accept ?? []).map(acceptedBy),
    endpoint: endpointOf(options.from),
    atOnce: atOnceOf(options.parallel),
    source: options.config === undefined ? undefined : loadConfig(options.config),
    isImmutable: immutableKeys(options.immutable ?? []),
  };
}

/** Returns the value as the import prints it. */
function acceptedBy(text: string): string {
  const [, bucket, encoded = ''] = /^([^:/*\s]+)\/(.+)$/s.exec(text) ?? [];
  const key = undefinedOn(instanceOf(URIError), () => decodeURIComponent(encoded));
  if (bucket !== undefined && key !== undefined) return objectFlag(bucket, key);
  const items = [...Object.keys(SETTINGS), ...Object.values(ITEM)];
  const [, item = ''] = /^[^:/*\s]+:(.*)$/.exec(text) ?? [];
  if (items.includes(item)) return text;
  throw misuse(
    `--accept ${text}: write BUCKET:ITEM or BUCKET/KEY as the import prints it; the items are ${items.join(', ')}`,
  );
}

function endpointOf(from: string | undefined): URL {
  if (from === undefined) throw misuse('--from is missing: the S3 endpoint to copy from');
  const url = URL.canParse(from) ? new URL(from) : undefined;
  const isPlain = url !== undefined && ['/', ''].includes(url.pathname) && url.search === '';
  if (!isPlain || !['http:', 'https:'].includes(url.protocol) || url.username !== '')
    throw misuse(
      `--from ${from}: write it like https://10.0.0.1:8443; keys go into AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY`,
    );
  return url;
}

function atOnceOf(text: string | undefined): typeof AT_ONCE {
  if (text === undefined) return AT_ONCE;
  const count = wholeNumberIn('--parallel', text, { min: 1, max: AT_ONCE_MAX });
  return { min: count, max: count };
}

export async function openSource(options: ImportOptions, environment: Environment): Promise<S3Source> {
  const { endpoint, source } = options;
  const own = options['from-ca'] === undefined ? '' : await readCaFile(options['from-ca']);
  return new S3Source({
    endpoint,
    region: options.region ?? source?.region ?? environment['AWS_REGION'] ?? 'us-east-1',
    ...sourceKeyOf(options, environment),
    authorities: `${await trustedAuthorities()}\n${own}`,
  });
}

function sourceKeyOf({ source }: ImportOptions, environment: Environment): Credentials {
  // Prefer this to the environment, which may hold the keys of other stores.
  const configured = systemKeyOf(source);
  if (configured !== undefined) return configured;
  const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey } = environment;
  const { AWS_SESSION_TOKEN: sessionToken } = environment;
  if (accessKeyId && secretAccessKey)
    return { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) };
  throw misuse(
    'the key of the source is missing: AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or --config FILE',
  );
}

/** The most privileged key in the source's configuration. */
export function systemKeyOf(config: Config | undefined): Config['credentials'][number] | undefined {
  return config?.credentials.find(({ everyAccount }) => everyAccount === true) ?? config?.credentials[0];
}

/** The accounts whose buckets are copied in addition to those that the source lists. */
export async function tenantsOf({ accounts, bucket, source }: ImportOptions): Promise<readonly string[]> {
  if (accounts !== undefined) return accounts.split(',').map((account) => account.trim());
  if (bucket !== undefined || source === undefined) return [];
  const runtime = { clock: systemClock, random: systemRandom, logger: silentLogger };
  return [...accountsOfKeys(source), ...(source.iam ? await accountsOfIam(source.iam, runtime) : [])];
}

/** The accounts of the `[[auth]]` keys. */
export function accountsOfKeys(config: Config | undefined): readonly string[] {
  return config?.credentials.map(({ accountId }) => accountId) ?? [];
}

function immutableKeys(globs: readonly string[]): (key: string) => boolean {
  const patterns = globs.map((glob) => patternUnits(glob, true));
  return (key) => patterns.some((pattern) => matchesUnits(pattern, key));
}
