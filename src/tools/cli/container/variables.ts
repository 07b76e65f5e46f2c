// Reads and validates the variables from which `s3d --auto-setup` sets up a node. MinIO's names are
// fallbacks. No message quotes a secret.

import { isAbsolute, resolve } from 'node:path';
import { bucketNameProblem } from '../../../base/core/bucket-name.ts';
import { isPredastoreError } from '../../../base/core/errors.ts';
import { BUCKETS_PER_ACCOUNT_MAX } from '../../../base/core/limits.ts';
import { readSecretFile } from '../../../base/platform/text-file.ts';
import { canonicalHost, nodeHost, dialHost, endpointUrl } from '../../../contracts/config/address.ts';
import type { Check } from '../../../contracts/config/schema.ts';
import { ACCESS_KEY_ID } from '../../../contracts/config/settings/access.ts';
import { REGION_NAME } from '../../../contracts/config/settings/config-file.ts';
import { CORS_ORIGIN, DOMAIN } from '../../../contracts/config/settings/gateway.ts';
import type { BlobLayout } from '../../../storage/placement/blob-layout.ts';
import { misuse, type Flags } from '../command.ts';
import { firstOf, sourcesOf, type Environment, type Given } from '../s3d-flags.ts';
import { settleLeftovers } from './minio-leftovers.ts';
import type { MinioStore } from './minio-store.ts';
import { leftoverVariables, MINIO_OFF, MINIO_ON } from './minio-variables.ts';
import { erasureCodeIn, portIn } from '../values/numbers.ts';

const ID_NAMES = ['PREDASTORE_ACCESS_KEY_ID', 'MINIO_ROOT_USER', 'MINIO_ACCESS_KEY'];
const SECRET_NAMES = ['PREDASTORE_SECRET_ACCESS_KEY', 'MINIO_ROOT_PASSWORD', 'MINIO_SECRET_KEY'];
const REGION_NAMES = ['PREDASTORE_REGION', 'MINIO_SITE_REGION', 'MINIO_REGION_NAME', 'MINIO_REGION'];
/** The same as for a key that `predastore key add` imports. */
const SECRET_LENGTH = { min: 8, max: 128 };
const MINIO_DEFAULT_KEY = { id: 'minioadmin', secret: 'minioadmin' };
export const ALLOW_DEFAULT_KEY = 'set PREDASTORE_ALLOW_MINIOADMIN=on to allow minioadmin, for tests only';
const DEFAULT_KEY_NOTICE = 'anyone who reaches this store can log in with minioadmin. Use it for tests only';
export const NEW_SECRET = 'a random secret, such as the output of `openssl rand -hex 20`';

/** Undefined: the variable is not set, so the node keeps what it has. */
export interface SetupVariables {
  readonly key: { readonly id: string; readonly secret: string } | undefined;
  readonly buckets: readonly string[];
  readonly tls: boolean | undefined;
  readonly region: Given | undefined;
  readonly address: string | undefined;
  readonly port: number | undefined;
  readonly domains: readonly string[] | undefined;
  readonly corsOrigins: readonly string[] | undefined;
  readonly serverUrl: string | undefined;
  readonly hasConsole: boolean | undefined;
  readonly minioStore: MinioStore;
  readonly encryptionKeyFile: string | undefined;
  /** The containers that form a cluster with this one. */
  readonly peers: readonly string[] | undefined;
  readonly peerService: string | undefined;
  readonly erasureCode: BlobLayout | undefined;
  readonly disks: readonly string[];
  /** TOML. Unlike the other variables, it leaves nothing behind when it is removed. */
  readonly settings: string | undefined;
  /** For the log: variables that have no effect or are unsafe. */
  readonly notices: readonly string[];
}

/** Throws `invalid-config` with one line that names the variable and says what to change. */
export function readVariables(
  flags: Flags,
  environment: Environment,
  minioStore: MinioStore,
  isStrict: boolean,
): SetupVariables {
  const sources = sourcesOf(flags, environment);
  const variable = (name: string): Given | undefined => variableOf(environment, name);
  const id = firstOf(ID_NAMES, (name) => variableOrFile(environment, name));
  const secret = firstOf(SECRET_NAMES, (name) => variableOrFile(environment, name));
  const region = firstOf(REGION_NAMES, variable);
  const port = firstOf(sources, (source) => source('port'));
  const { domains, origins, url } = endpointVariables(environment, minioStore);
  const browser = variableOf(isStrict ? environment : {}, 'MINIO_BROWSER');
  const used = [id, secret, region, domains, origins, url, browser].map((given) => given?.from);
  // It comes before the checks, which quote values: one that begins with `env://` holds a password.
  const unused = settleLeftovers(leftoverVariables(environment, used), isStrict);
  const address = checked(variable('PREDASTORE_ADDRESS'), nodeHost);
  const allowsDefault = switchOf(variable('PREDASTORE_ALLOW_MINIOADMIN')) === true;
  const key =
    keyOf(id, secret, allowsDefault) ??
    (allowsDefault && minioStore === 'new' ? MINIO_DEFAULT_KEY : undefined);
  return {
    key,
    buckets: bucketsOf(variable('PREDASTORE_BUCKETS')),
    tls: switchOf(variable('PREDASTORE_TLS')),
    region: checked(region, REGION_NAME),
    address: address && canonicalHost(address.text),
    port: port && portIn(port.from, port.text),
    domains: listOf(domains, DOMAIN),
    corsOrigins: listOf(origins, CORS_ORIGIN),
    serverUrl: checked(url, endpointUrl)?.text,
    hasConsole: consoleOf(browser),
    minioStore,
    encryptionKeyFile: firstOf(sources, (source) => source('encryption-key-file'))?.text,
    peers: listOf(variable('PREDASTORE_PEERS'), nodeHost)?.map(canonicalHost),
    peerService: checked(variable('PREDASTORE_PEER_SERVICE'), dialHost)?.text,
    erasureCode: erasureCodeOf(variable('PREDASTORE_ERASURE_CODE')),
    disks: disksOf(variable('PREDASTORE_DISKS')),
    settings: variable('PREDASTORE_SETTINGS')?.text,
    notices: [...unused, ...keyNotices(key)],
  };
}

function endpointVariables(
  environment: Environment,
  minioStore: MinioStore,
): Readonly<Record<'domains' | 'origins' | 'url', Given | undefined>> {
  const ofMinio = (name: string): Given | undefined =>
    minioStore === 'none' ? undefined : variableOf(environment, name);
  // `s3d` reads this one for every node, and does not write it into the file.
  const hasEndpoint = variableOf(environment, 'PREDASTORE_PUBLIC_ENDPOINT') !== undefined;
  return {
    domains: variableOf(environment, 'PREDASTORE_DOMAINS') ?? ofMinio('MINIO_DOMAIN'),
    origins: ofMinio('MINIO_API_CORS_ALLOW_ORIGIN'),
    url: hasEndpoint ? undefined : ofMinio('MINIO_SERVER_URL'),
  };
}

function keyNotices(key: SetupVariables['key']): readonly string[] {
  return key?.secret === MINIO_DEFAULT_KEY.secret ? [DEFAULT_KEY_NOTICE] : [];
}

function consoleOf(browser: Given | undefined): boolean | undefined {
  if (browser === undefined) return undefined;
  if (MINIO_ON.test(browser.text) || MINIO_OFF.test(browser.text)) return MINIO_ON.test(browser.text);
  throw misuse(`${browser.from} must be "on" or "off".`);
}

/** An empty variable counts as unset. Secrets of Kubernetes often end with a line break. */
function variableOf(environment: Environment, name: string): Given | undefined {
  const text = environment[name]?.trim() ?? '';
  return text === '' ? undefined : { text, from: name };
}

function variableOrFile(environment: Environment, name: string): Given | undefined {
  const [direct, file] = [variableOf(environment, name), variableOf(environment, `${name}_FILE`)];
  if (file === undefined) return direct;
  if (direct !== undefined) throw misuse(`${name} and ${file.from} are both set. Keep one of them.`);
  try {
    // Container engines mount secrets with mode 0444, and the container has no other user to warn about.
    return { text: readSecretFile(file.text, () => undefined), from: file.from };
  } catch (error) {
    if (!isPredastoreError(error)) throw error;
    throw misuse(`${file.from}: ${error.message}`, error);
  }
}

function keyOf(
  id: Given | undefined,
  secret: Given | undefined,
  allowsDefault: boolean,
): SetupVariables['key'] {
  if (id === undefined && secret === undefined) return undefined;
  if (id === undefined) throw halfKey(secret, ID_NAMES);
  if (secret === undefined) throw halfKey(id, SECRET_NAMES);
  // The two values may have been swapped, so the id is not quoted either.
  if (ACCESS_KEY_ID.check(id.text) !== undefined)
    throw misuse(`${id.from} is not an access key ID. Use 3 to 128 letters, digits or "._@+-".`);
  const isDefault = secret.text === MINIO_DEFAULT_KEY.secret;
  if (isDefault && !allowsDefault)
    throw misuse(
      `${secret.from} is MinIO's default password, which attackers try first. Use ${NEW_SECRET}; or ${ALLOW_DEFAULT_KEY}.`,
    );
  const weakness = isDefault ? undefined : weaknessOf(secret.text, id.text);
  if (weakness !== undefined) throw misuse(`${secret.from} ${weakness}. Use ${NEW_SECRET}.`);
  return { id: id.text, secret: secret.text };
}

function halfKey(given: Given | undefined, [missing = '']: readonly string[]): Error {
  return misuse(`${given?.from ?? ''} is set, but ${missing} is not. Set both.`);
}

function weaknessOf(secret: string, id: string): string | undefined {
  const { min, max } = SECRET_LENGTH;
  if (secret.length < min || secret.length > max) return `must have ${min} to ${max} characters`;
  return secret === id ? 'equals the access key ID, which every request and presigned URL shows' : undefined;
}

function bucketsOf(given: Given | undefined): readonly string[] {
  const names = listOf(given, (name) => {
    const problem = bucketNameProblem(name);
    return problem === undefined ? undefined : [`"${name}" ${problem}`, 'Separate bucket names with commas.'];
  });
  if (names === undefined || names.length <= BUCKETS_PER_ACCOUNT_MAX) return names ?? [];
  throw misuse(`PREDASTORE_BUCKETS names more than ${BUCKETS_PER_ACCOUNT_MAX} buckets. Name fewer.`);
}

function listOf(given: Given | undefined, check: Check): readonly string[] | undefined {
  if (given === undefined) return undefined;
  const items = given.text.split(',').flatMap((item) => item.trim() || []);
  for (const text of items) checked({ ...given, text }, check);
  return [...new Set(items)];
}

function disksOf(given: Given | undefined): readonly string[] {
  const paths = listOf(given, (path) =>
    isAbsolute(path) ? undefined : [`"${path}" is not an absolute path`, 'Separate directories with commas.'],
  );
  return [...new Set(paths?.map((path) => resolve(path)))];
}

function erasureCodeOf(given: Given | undefined): BlobLayout | undefined {
  return given && erasureCodeIn(given.from, given.text, 1);
}

function switchOf(given: Given | undefined): boolean | undefined {
  if (given === undefined) return undefined;
  const word = given.text.toLowerCase();
  // YAML may turn an unquoted `off` into false.
  if (['on', 'true', '1'].includes(word)) return true;
  if (['off', 'false', '0'].includes(word)) return false;
  throw misuse(`${given.from} must be "on" or "off", got "${given.text}".`);
}

function checked(given: Given | undefined, check: Check): Given | undefined {
  const failure = given && check(given.text);
  if (given === undefined || failure === undefined) return given;
  throw misuse(`${given.from}: ${failure.join('. ')}`);
}
