// predastore replication [status|list|retry|pause|resume|verify]: monitors and controls replication.

import { counted, bytesText } from '../../../base/core/amounts.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import type { REPLICATION } from '../declarations/replication.ts';
import type { Input } from '../input.ts';
import { misuse, notFound, report, say } from '../command.ts';
import { NodeCalls, allPages, withCalls } from './node-calls.ts';
import { refillLost, reviewRefill } from './refill.ts';
import { wholeNumberIn } from '../values/numbers.ts';

const STATES = ['pending', 'failed', 'excluded'] as const;
const LIST_LIMIT = 1000;
/** Each takes 5 s. They suffice for two confirmations of a minute. */
const CONFIRM_REQUESTS_MAX = 24;

type Flags = Input<typeof REPLICATION>['flags'];

export function replication(input: Input<typeof REPLICATION>): Promise<number> {
  const { flags, subcommand: action } = input;
  return withCalls(input, async (calls) => {
    if (action === 'list') return list(calls, flags);
    if (action === 'retry') return retry(calls, flags);
    if (action === 'pause' || action === 'resume') await calls.askAny('AdminReplication', { action });
    const code = action === 'verify' ? await verify(calls, flags) : 0;
    const status =
      flags['caught-up'] === true
        ? await confirmedStatus(async () => (await findStatus(calls)).status, flags.site)
        : (await findStatus(calls)).status;
    const verdicts = flags['caught-up'] === true ? verdictLines(status, flags.site) : [];
    report(flags, status, [...statusLines(status), ...verdicts]);
    return flags['caught-up'] === true ? caughtUpCode(status, flags.site) : code;
  });
}

/**
 * A node answers within seconds, although many buckets on a slow link take longer to confirm. A request then
 * joins the confirmation in progress. The first one to end may have begun before this command.
 */
export async function confirmedStatus(request: () => Promise<Status>, site?: string): Promise<Status> {
  const endedBefore = new Set<string>();
  for (let requests = 1; ; requests += 1) {
    const status = await request();
    const confirming = sitesIn(status, site).filter((one) => one.confirming === true);
    const ended = confirming.filter((one) => one.waiting_keys === 0).map((one) => one.site);
    const isFinal =
      ended.length < confirming.length
        ? requests >= CONFIRM_REQUESTS_MAX
        : ended.every((name) => endedBefore.has(name));
    if (isFinal) return status;
    for (const name of ended) endedBefore.add(name);
  }
}

/** Refuses an unknown site, because a script would wait for it forever. Only the leader lists every site. */
function caughtUpCode(status: Status, site: string | undefined): number {
  if (
    site !== undefined &&
    status.exact === true &&
    status.by_site?.some((one) => one.site === site) !== true
  )
    throw unknownSite(site);
  return isCaughtUp(status, site) ? 0 : 1;
}

/** Only for an empty result, because versions may still wait for a site that was removed. */
async function requireSite(calls: NodeCalls, site: string | undefined): Promise<void> {
  if (site === undefined) return;
  const { sites } = await calls.askAny('AdminListSites', {});
  if (!sites.some(({ name }) => name === site)) throw unknownSite(site);
}

function unknownSite(site: string): Error {
  return notFound(`there is no site named ${site}, and predastore replication site list shows the names`);
}

/** `leader` is absent during a failover, and if the leader runs a release that cannot list or retry. */
async function findStatus(calls: NodeCalls): Promise<{ readonly status: Status; readonly leader?: NodeId }> {
  const nodes = await calls.storageNodes();
  const answers = await Promise.all(nodes.map((node) => calls.ask<Status>(node, 'AdminReplication', {})));
  const replies = answers.filter((answer) => answer.kind === 'answer');
  const leading = replies.find(({ result }) => result.state !== 'elsewhere');
  if (leading !== undefined)
    return { status: leading.result, ...(leading.result.exact !== undefined && { leader: leading.node }) };
  const reply = replies.find(({ result }) => result.last_report !== undefined) ?? replies[0];
  if (reply === undefined) {
    const reason = answers.find((answer) => answer.kind === 'silent')?.reason ?? 'there is none';
    throw new PredastoreError('peer-unreachable', `no node answers: ${reason}`);
  }
  const { last_report: last, ...status } = reply.result;
  return { status: last === undefined ? status : { ...status, ...last, exact: false } };
}

async function ask<Name extends 'AdminReplicationList' | 'AdminReplicationRetry'>(
  calls: NodeCalls,
  node: NodeId | undefined,
  operation: Name,
  request: RequestOf<Name>,
): Promise<ReplyOf<Name>> {
  const answer = node === undefined ? undefined : await calls.ask<ReplyOf<Name>>(node, operation, request);
  return answer?.kind === 'answer' ? answer.result : calls.askAny(operation, request);
}

async function list(calls: NodeCalls, flags: Flags): Promise<number> {
  const limit = flags.limit === undefined ? LIST_LIMIT : wholeNumberIn('--limit', flags.limit, { min: 1 });
  const state = STATES.find((name) => name === flags.state);
  if (state !== flags.state) throw usageError('--state must be pending, failed or excluded');
  const query = { ...selectionOf(flags), ...(state !== undefined && { state }) };
  const { leader } = await findStatus(calls);
  const versions: ReplyOf<'AdminReplicationList'>['versions'] = [];
  let next = flags.after ?? '';
  do {
    const request = { ...query, after: next, limit: Math.min(LIST_LIMIT, limit - versions.length) };
    const page = await ask(calls, leader, 'AdminReplicationList', request);
    versions.push(...page.versions);
    next = page.next;
  } while (next !== '' && versions.length < limit);
  if (versions.length === 0) await requireSite(calls, flags.site);
  report(flags, { versions, next }, listLines({ versions, next }));
  return 0;
}

async function retry(calls: NodeCalls, flags: Flags): Promise<number> {
  const { leader } = await findStatus(calls);
  const pages = await allPages(({ after = '' }) =>
    ask(calls, leader, 'AdminReplicationRetry', { ...selectionOf(flags), after }),
  );
  const retried = pages.reduce((sum, page) => sum + page.retried, 0);
  if (retried === 0) await requireSite(calls, flags.site);
  say(
    flags.json === true
      ? JSON.stringify({ retried })
      : `${counted(retried, 'failed version is', 'failed versions are')} pending again`,
  );
  return 0;
}

/** Resolves with the exit code. */
async function verify(calls: NodeCalls, flags: Flags): Promise<number> {
  const { site, bucket, lost, 'dry-run': isDryRun = false, 'no-preview': skipsPreview = false } = flags;
  if (site !== undefined && lost !== undefined) return refillLost(calls, site, lost);
  if (site !== undefined && !skipsPreview) {
    const { leader } = await findStatus(calls);
    await reviewRefill((query) => ask(calls, leader, 'AdminReplicationList', query), site, flags);
  }
  const scope = site === undefined ? {} : { refill: { site, ...(bucket !== undefined && { bucket }) } };
  if (!isDryRun) await calls.askAny('AdminReplication', { action: 'verify', ...scope });
  return 0;
}

function selectionOf({ bucket, site }: Flags): RequestOf<'AdminReplicationRetry'> {
  return { ...(bucket !== undefined && { bucket }), ...(site !== undefined && { site }) };
}

function usageError(message: string): PredastoreError {
  return misuse(`${message}; see --help.`);
}

/**
 * Without a leader, the counts are those of the last report and `exact` is false. Earlier releases omit
 * `exact`.
 */
type Status = ReplyOf<'AdminReplication'>;
type Counts = Pick<
  Status,
  'waiting_keys' | 'waiting_bytes' | 'oldest' | 'pending_versions' | 'failed_versions' | 'excluded'
>;

/**
 * Whether every version that matches a rule is known to be at its destination, at one site or at all. A
 * marker that a lifecycle rule may have written is listed, but never counts as missing. Without any rule
 * nothing is known to be there.
 */
export function isCaughtUp(status: Status, site?: string): boolean {
  return lacksNothing(status, site) && sitesIn(status, site).some(({ bucket_count: count }) => count !== 0);
}

function sitesIn({ by_site: all = [] }: Status, site: string | undefined): NonNullable<Status['by_site']> {
  return all.filter((one) => (site ?? one.site) === one.site);
}

/** What `--caught-up` has confirmed, and the sites about which it says nothing. */
export function verdictLines(status: Status, site: string | undefined): readonly string[] {
  return sitesIn(status, site)
    .filter((one) => lacksNothing(status, one.site))
    .map(({ site: name, buckets = [], bucket_count: count }) => {
      if (count === 0) return `${name}: NOT caught up, because no enabled rule names this site`;
      if (count === undefined)
        return `${name}: the replicating node is too old to name the confirmed buckets`;
      const more = count > buckets.length ? ` and ${count - buckets.length} more` : '';
      return `${name}: caught up with ${counted(count, 'bucket')}: ${buckets.join(' ')}${more}`;
    });
}

function lacksNothing(status: Status, site: string | undefined): boolean {
  const counts = site === undefined ? status : status.by_site?.find((one) => one.site === site);
  if (counts === undefined || status.exact !== true || (counts.verifying ?? status.verifying) === true)
    return false;
  const tolerated = counts.excluded?.['possible-expiry'] ?? 0;
  return counts.waiting_keys === 0 && counts.failed_versions === 0 && counts.excluded_versions === tolerated;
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
  return failed > 0 || ['no-access', 'sse-kms', 'sse-c', 'replica-change'].some((cause) => cause in excluded);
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
      : [`${counted(keys, 'key waits', 'keys wait')}${size}, the first since ${oldest}`]),
    ...(failed === 0 ? [] : [`${counted(failed, 'version')} failed`]),
    ...Object.entries(excluded).map(([cause, count]) => `${counted(count, 'version')} excluded (${cause})`),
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
    `${counted(copied, 'version')} copied (${bytesText(bytes)}) since the node started`,
    ...(refused === 0 ? [] : [`${refused} refused`]),
    ...sites.map(({ name, way }) => `${name} over ${way.toUpperCase()}`),
    ...(problem === '' ? [] : [`last problem: ${problem}`]),
  ];
}

function listLines({ versions, next }: ReplyOf<'AdminReplicationList'>): readonly string[] {
  if (next !== '') return [...versions.map(versionLine), `For the next page add --after ${next}`];
  return versions.length === 0 ? ['no versions found'] : versions.map(versionLine);
}

function versionLine(version: ReplyOf<'AdminReplicationList'>['versions'][number]): string {
  const { state, bucket, key, version_id: id, site, reason } = version;
  return [state.padEnd(8), JSON.stringify(`${bucket}/${key}`), id, `to ${site}`, reason].join('  ').trimEnd();
}
