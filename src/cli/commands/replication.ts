// predastore replication [status|list|retry|pause|resume|verify]: monitors and controls replication.

import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { PredastoreError } from '../../core/errors.ts';
import type { NodeId } from '../../core/ids.ts';
import { ACCESS_HELP, ACCESS_OPTIONS, clusterAccess } from './cluster-access.ts';
import { parseLine, say, type Command } from './command.ts';
import { NodeCalls } from './node-calls.ts';
import { isCaughtUp, listLines, statusLines, type Status } from './replication-text.ts';

const OPTIONS = {
  json: { type: 'boolean' },
  'caught-up': { type: 'boolean' },
  refill: { type: 'boolean' },
  bucket: { type: 'string' },
  site: { type: 'string' },
  state: { type: 'string' },
  limit: { type: 'string' },
  after: { type: 'string' },
} as const;

/** The flags that each action takes besides --json. */
const ACTION_FLAGS: ReadonlyMap<string, readonly string[]> = new Map([
  ['status', ['caught-up', 'site']],
  ['list', ['bucket', 'site', 'state', 'limit', 'after']],
  ['retry', ['bucket', 'site']],
  ['pause', []],
  ['resume', []],
  ['verify', ['refill', 'site', 'bucket']],
]);
const STATES = ['pending', 'failed', 'excluded'] as const;
const LIST_LIMIT = 1000;

type Flags = ReturnType<typeof parseLine<typeof OPTIONS>>['values'];

export const replication: Command = {
  parameters: '[status|list|retry|pause|resume|verify] [--json] [CLUSTER]',
  summary: 'monitor and control replication to other sites',
  details: `status [--caught-up [--site NAME]]
                       counts pending, failed and excluded versions; with --caught-up it exits 1 unless there are
                       none, and with --site only that site decides the exit code
list [--bucket NAME] [--site NAME] [--state pending|failed|excluded] [--limit N] [--after TOKEN]
                       lists these versions with the reason, ${LIST_LIMIT} at a time
retry [--bucket NAME] [--site NAME]
                       sends failed versions again
pause, resume          apply to the whole cluster, also after a restart; writes during a pause stay pending
verify                 checks that the destinations have every replicated version, and resends missing ones
verify --refill --site NAME [--bucket NAME]
                       also sends back the replicas that came from that site, even those deleted there on purpose;
                       for a site that was restored from a backup

${ACCESS_HELP}`,
  run: async (args) => {
    const { values, positionals } = parseLine(args, { ...ACCESS_OPTIONS, ...OPTIONS });
    const [first = 'status', ...rest] = positionals;
    const [action, names] = ACTION_FLAGS.has(first) ? [first, rest] : ['status', positionals];
    checkFlags(action, values);
    const calls = await NodeCalls.connect(clusterAccess(values, names));
    try {
      if (action === 'list') return await list(calls, values);
      if (action === 'retry') return await retry(calls, values);
      if (action === 'pause' || action === 'resume') await calls.askAny('AdminReplication', { action });
      if (action === 'verify') await verify(calls, values);
      const { status } = await findStatus(calls);
      say(values.json === true ? JSON.stringify(status, undefined, 2) : statusLines(status).join('\n'));
      return values['caught-up'] === true ? caughtUpCode(status, values.site) : 0;
    } finally {
      await calls.close();
    }
  },
};

function checkFlags(action: string, flags: Flags): void {
  const allowed = ['json', ...(ACTION_FLAGS.get(action) ?? [])];
  const stray = Object.keys(OPTIONS).find((flag) => flag in flags && !allowed.includes(flag));
  if (stray !== undefined) throw usageError(`replication ${action} has no flag --${stray}`);
  if (action === 'status' && flags.site !== undefined && flags['caught-up'] !== true)
    throw usageError('replication status takes --site only with --caught-up');
}

/** Refuses an unknown site, because a script would wait for it forever. Only the leader lists every site. */
function caughtUpCode(status: Status, site: string | undefined): number {
  if (
    site !== undefined &&
    status.exact === true &&
    status.by_site?.some((one) => one.site === site) !== true
  )
    throw usageError(`there is no site named ${site}, and predastore site list shows the names`);
  return isCaughtUp(status, site) ? 0 : 1;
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
  const limit = Number(flags.limit ?? LIST_LIMIT);
  if (!Number.isSafeInteger(limit) || limit < 1) throw usageError('--limit must be a positive whole number');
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
  if (flags.json === true) say(JSON.stringify({ versions, next }, undefined, 2));
  else say(listLines({ versions, next }).join('\n'));
  return 0;
}

async function retry(calls: NodeCalls, flags: Flags): Promise<number> {
  const { leader } = await findStatus(calls);
  let [retried, after] = [0, ''];
  do {
    const page = await ask(calls, leader, 'AdminReplicationRetry', { ...selectionOf(flags), after });
    retried += page.retried;
    after = page.next;
  } while (after !== '');
  say(flags.json === true ? JSON.stringify({ retried }) : `${retried} failed versions are pending again`);
  return 0;
}

async function verify(calls: NodeCalls, { refill = false, site, bucket }: Flags): Promise<void> {
  if (refill ? site === undefined : (site ?? bucket) !== undefined)
    throw usageError('--refill needs --site, and verify takes --site and --bucket only with --refill');
  const scope = site === undefined ? {} : { refill: { site, ...(bucket !== undefined && { bucket }) } };
  await calls.askAny('AdminReplication', { action: 'verify', ...scope });
}

function selectionOf({ bucket, site }: Flags): RequestOf<'AdminReplicationRetry'> {
  return { ...(bucket !== undefined && { bucket }), ...(site !== undefined && { site }) };
}

function usageError(message: string): PredastoreError {
  return new PredastoreError('invalid-config', `${message}; see --help.`);
}
