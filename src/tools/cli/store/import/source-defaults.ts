// Finds the lenient defaults of the source that its applications may rely on, and the commands that give this
// cluster the same. It only reads from both stores, and what it finds never changes the exit code.

import { isPredastoreError, messageOf, undefinedOn } from '../../../../base/core/errors.ts';
import { LIVE_KEYS } from '../../../../contracts/config/setting-keys.ts';
import type { ReplyOf } from '../../../../contracts/operations.ts';
import { CommandError, EXIT } from '../../command.ts';
import { clusterAccess, hasClusterLogin, type AccessInput } from '../../commands/cluster-access.ts';
import { NodeCalls } from '../../commands/node-calls.ts';
import { shellWord } from '../../commands/shell-lines.ts';
import type { S3Source } from './s3-source.ts';

interface Difference {
  readonly Setting: string;
  /** Absent if the source does not reveal it. */
  readonly Value?: string;
  /** `inferred`: from the kind of server, because only a write could show it. */
  readonly Evidence: 'probed' | 'inferred';
  readonly Reason: string;
}

export interface SourceDefaults {
  /** Without those that the cluster is known to run with. */
  readonly Differences: readonly Difference[];
  readonly Commands: readonly string[];
  /** What could not be found out. */
  readonly Unknown: readonly string[];
}

type ClusterSettings = ReplyOf<'AdminSettings'>['settings'];

const OTHER_REGION = 'predastore-import-check';
/** No server lists this name, so only a wildcard allows it. */
const OTHER_ORIGIN = 'https://predastore-import-check.invalid';
const ORIGINS = 's3.default_cors_origins';

const ANY_REGION: Difference = {
  Setting: 's3.any_region',
  Value: 'true',
  Evidence: 'probed',
  Reason: 'it accepts signatures for any region',
};
const ANY_ORIGIN: Difference = {
  Setting: ORIGINS,
  Value: '*',
  Evidence: 'probed',
  Reason: 'it allows browsers from every origin in buckets without CORS rules',
};
const SOME_ORIGINS: Difference = {
  Setting: ORIGINS,
  Evidence: 'inferred',
  Reason:
    'it allows browsers only from origins that S3 does not reveal; set s3.default_cors_origins to its ' +
    'MINIO_API_CORS_ALLOW_ORIGIN, or else to cors_allow_origin in `mc admin config get ALIAS api`',
};
const CANNED_ACLS: Difference = {
  Setting: 's3.ignore_canned_acls',
  Value: 'true',
  Evidence: 'inferred',
  Reason: 'it ignores canned ACLs such as public-read (not probed, which takes a write; every MinIO does)',
};
const DIALECT: Difference = {
  Setting: 's3.minio_dialect',
  Value: 'true',
  Evidence: 'inferred',
  Reason:
    'it reads the key /a/b as a/b, and accepts requests of its SDKs that AWS refuses (every MinIO does)',
};

/** `operator` returns how operator commands reach this cluster, or throws if they reach another one. */
export async function findSourceDefaults(
  source: S3Source,
  buckets: readonly string[],
  operator: () => AccessInput,
): Promise<SourceDefaults> {
  const Unknown: string[] = [];
  const attempt = async <T>(what: string, find: () => Promise<T>): Promise<T | undefined> => {
    try {
      return await find();
    } catch (error) {
      Unknown.push(`${what}: ${messageOf(error)}`);
      return undefined;
    }
  };
  const [first] = buckets;
  if (first === undefined) return { Differences: [], Commands: [], Unknown };
  const anyRegion = await attempt('the regions that the source accepts', () =>
    source.acceptsRegion(first, OTHER_REGION),
  );
  const found = [
    anyRegion === true ? ANY_REGION : undefined,
    await attempt('the origins that the source allows', () => originsOf(source, buckets)),
    ...(source.isMinio ? [CANNED_ACLS, DIALECT] : []),
  ].filter((one) => one !== undefined);
  if (found.length === 0) return { Differences: [], Commands: [], Unknown };
  const settings = await attempt('whether this cluster has these settings', () => settingsOf(operator));
  if (anyRegion === false) found.push(...otherRegion(source.region, settings ?? []));
  const Differences = found.filter((one) => !isSet(one, settings ?? [], 'now'));
  return { Differences, Commands: commandsFor(Differences, settings ?? []), Unknown };
}

export function defaultsLines({ Differences, Commands, Unknown }: SourceDefaults): readonly string[] {
  const section = (title: string, lines: readonly string[]): readonly string[] =>
    lines.length === 0 ? [] : [title, ...lines.map((line) => `  ${line}`)];
  const reasons = Differences.map(({ Reason }) => Reason);
  return [
    ...section('Applications may rely on these defaults of the source:', reasons),
    ...section('To match them, run:', Commands),
    ...section('Could not find out:', Unknown),
  ];
}

async function originsOf(source: S3Source, buckets: readonly string[]): Promise<Difference | undefined> {
  for (const bucket of buckets) {
    if ((await source.setting(bucket, 'cors')) !== undefined) continue;
    if (await source.allowsOrigin(bucket, OTHER_ORIGIN)) return ANY_ORIGIN;
    return source.isMinio ? SOME_ORIGINS : undefined;
  }
  return undefined;
}

/** A cluster cannot store another region, but it can accept that of the source among all others. */
function otherRegion(region: string, settings: ClusterSettings): readonly Difference[] {
  const here = settings.find(({ key }) => key === 'region')?.values[0]?.value ?? region;
  const Reason = `its applications sign for the region ${region}, and this cluster has ${here}`;
  return here === region ? [] : [{ ...ANY_REGION, Reason }];
}

async function settingsOf(operator: () => AccessInput): Promise<ClusterSettings> {
  const input = undefinedOn(isPredastoreError, operator);
  if (input === undefined || !hasClusterLogin(input))
    throw new CommandError(EXIT.denied, 'only an operator may read them, with `predastore config get`');
  const calls = await NodeCalls.connect(clusterAccess(input));
  try {
    return (await calls.askAny('AdminSettings', {})).settings;
  } finally {
    await calls.close();
  }
}

function isSet(wanted: Difference, settings: ClusterSettings, when: 'now' | 'after-restart'): boolean {
  const values = settings.find(({ key }) => key === wanted.Setting)?.values ?? [];
  const texts = values.flatMap(({ value, after_restart: next = value }) =>
    when === 'now' ? [value, next] : [next],
  );
  return texts.length > 0 && texts.every((text) => matches(wanted, text));
}

/** A list is reported as JSON. */
function matches({ Setting, Value }: Difference, text: string): boolean {
  if (Setting !== ORIGINS) return text === Value;
  return Value === undefined ? text !== '[]' : text.includes(JSON.stringify(Value));
}

function commandsFor(differences: readonly Difference[], settings: ClusterSettings): readonly string[] {
  const known = differences.filter(({ Value }) => Value !== undefined);
  const commands = known
    .filter((one) => !isSet(one, settings, 'after-restart'))
    .map(({ Setting, Value = '' }) => `predastore config set ${Setting} ${shellWord(Value)}`);
  const needsRestart = known.some(({ Setting }) => !LIVE_KEYS.includes(Setting));
  return needsRestart ? [...commands, 'predastore restart'] : commands;
}
