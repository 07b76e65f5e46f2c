// The output of `predastore replication` for people.

import type { ReplyOf } from '../../contracts/operations.ts';
import { bytesText } from '../store/progress.ts';

/**
 * Without a leader, the counts are those of the last report and `exact` is false. Earlier releases omit
 * `exact`.
 */
export type Status = ReplyOf<'AdminReplication'>;
type Counts = Pick<
  Status,
  'waiting_keys' | 'waiting_bytes' | 'oldest' | 'pending_versions' | 'failed_versions' | 'excluded'
>;

/** Whether every version that matches a rule is known to be at its destination, at one site or at all. */
export function isCaughtUp(status: Status, site?: string): boolean {
  const counts = site === undefined ? status : status.by_site?.find((one) => one.site === site);
  if (counts === undefined || status.exact !== true || status.verifying === true) return false;
  return counts.waiting_keys === 0 && counts.failed_versions === 0 && counts.excluded_versions === 0;
}

export function statusLines(status: Status): readonly string[] {
  const { state, exact, by_site: bySite = [] } = status;
  if (state === 'elsewhere' && exact === undefined) return ['nothing is copied to other sites'];
  const lacking = bySite.filter(
    (site) => site.pending_versions + site.failed_versions + site.excluded_versions > 0,
  );
  const details = bySite.length < 2 ? [] : lacking;
  return [
    [...headOf(status), ...(state === 'elsewhere' ? [] : activityOf(status))].join('  '),
    ...details.map((site) =>
      ['', `${site.site || 'unknown site'}:`, ...countsOf(site), site.problem].join('  ').trimEnd(),
    ),
    ...(lacking.length === 0
      ? []
      : ['predastore replication list names the versions and gives the reasons.']),
  ];
}

function headOf(status: Status): readonly string[] {
  const { state, exact, verifying, waiting_keys: waiting } = status;
  if (state === 'elsewhere')
    return [
      'no node replicates (a failover takes up to 30 s)',
      'newer writes are not counted',
      ...countsOf(status),
    ];
  const isIdle = waiting === 0 && !needsOperator(status) && (exact ?? state !== 'paused');
  return [
    state,
    ...(isIdle ? ['nothing waits'] : []),
    ...(verifying === true ? ['verifying'] : []),
    ...(exact === false ? ['still counting'] : []),
    ...countsOf(status),
  ];
}

/**
 * Scripts take "nothing waits" to mean complete. The exclusions that count here are those that the alert
 * PredastoreReplicationExcludes reports; the others are usually intended.
 */
function needsOperator({ failed_versions: failed = 0, excluded = {} }: Status): boolean {
  return failed > 0 || ['no-access', 'sse-kms', 'sse-c'].some((cause) => cause in excluded);
}

function countsOf(counts: Counts): readonly string[] {
  const {
    waiting_keys: keys,
    waiting_bytes: bytes,
    oldest,
    failed_versions: failed = 0,
    excluded = {},
  } = counts;
  const size = bytes === undefined ? '' : ` (${bytesText(bytes)})`;
  return [
    ...((counts.pending_versions ?? keys) === 0
      ? []
      : [`${keys} keys wait${size}, the first since ${oldest}`]),
    ...(failed === 0 ? [] : [`${failed} versions failed`]),
    ...Object.entries(excluded).map(([cause, count]) => `${count} versions excluded (${cause})`),
  ];
}

function activityOf({
  copied,
  copied_bytes: bytes,
  refused,
  sites = [],
  problem,
}: Status): readonly string[] {
  return [
    `${copied} versions copied (${bytesText(bytes)}) since the node started`,
    ...(refused === 0 ? [] : [`${refused} refused`]),
    ...sites.map(({ name, way }) => `${name} over ${way.toUpperCase()}`),
    ...(problem === '' ? [] : [`last problem: ${problem}`]),
  ];
}

export function listLines({ versions, next }: ReplyOf<'AdminReplicationList'>): readonly string[] {
  if (next !== '') return [...versions.map(versionLine), `For the next page add --after ${next}`];
  return versions.length === 0 ? ['no versions found'] : versions.map(versionLine);
}

/** The key is quoted as in JSON, because tenants choose it and it may contain control characters. */
function versionLine(version: ReplyOf<'AdminReplicationList'>['versions'][number]): string {
  const { state, bucket, key, version_id: id, site, reason } = version;
  return [state.padEnd(8), JSON.stringify(`${bucket}/${key}`), id, `to ${site}`, reason].join('  ').trimEnd();
}
