// `predastore rs` shows and changes the erasure code, and controls the re-encoding of stored objects.

import { bytesText, durationText } from '../../../base/core/amounts.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import { nodeId, type NodeId } from '../../../base/core/ids.ts';
import { SHARDS_MAX } from '../../../base/core/limits.ts';
import { counted, MEMBERS_CHANGING } from '../../../cluster/health/phrases.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import type { RS } from '../declarations/rs.ts';
import type { Input } from '../input.ts';
import { CommandError, EXIT, misuse, report } from '../command.ts';
import { changeSetting, type Comparison, type Values } from './change-setting.ts';
import { withCalls, type NodeAnswer, type NodeCalls } from './node-calls.ts';
import { warnOfUnusableSpace } from './unusable-space.ts';
import { retryDuringOutage, waitUntil } from './wait-until.ts';
import { erasureCodeIn, wholeNumberIn } from '../values/numbers.ts';
import { mibPerSecondIn } from '../values/sizes.ts';

const PROGRESS_INTERVAL_MS = 10_000;
/** Requests fail for a few seconds when a third machine joins and the metadata moves to three servers. */
const OUTAGE = { limitMs: 30_000, pauseMs: 500, notice: 'Waiting for the nodes to answer.' };
const LIMITS_MIB = { min: 1, max: 100_000 };
const REFUSED = 'InvalidRequest: ';
const NOT_READY = `${REFUSED}No ready answer`;
/** The cluster has the first of these states that any node has. */
const STATES = ['paused', 'waiting', 'running', 'counting', 'done'] as const;

type Request = RequestOf<'AdminErasure'>;
type Reply = ReplyOf<'AdminErasure'>;
type NodeReport = { readonly node: NodeId } & (
  Pick<Reply, 'reencoded_blobs' | 'reencoded_bytes' | 'failures' | 'reencoding'> | { readonly error: string }
);

/** What `--json` prints. */
interface Status extends Omit<Reply, 'node_id' | 'reencoded_blobs' | 'reencoded_bytes' | 'failures'> {
  readonly nodes: readonly NodeReport[];
}

export async function rs(input: Input<typeof RS>): Promise<number> {
  const request = requestOf(input);
  const { flags } = input;
  return withCalls(input, async (calls) => {
    const isChange = request.action !== undefined;
    if (isChange) {
      const replaces = request.action === 'set' || request.action === 'limit';
      const reply = await changeSetting(input, {
        read: async () => (replaces ? statusOf(calls) : undefined),
        write: () => retryDuringOutage(() => change(calls, request), OUTAGE),
        compare: comparisonOf,
      });
      if (request.action === 'set') await warnOfUnusableSpace(calls, nodeId(Number(reply.node_id)));
    }
    const read = (): Promise<Status> => statusOf(calls);
    const first = await (isChange || flags.wait === true ? retryDuringOutage(read, OUTAGE) : read());
    const status = flags.wait === true ? await untilSettled(calls, first) : first;
    report(flags, status, describe(status));
    if (flags.wait === true && status.reencoding?.state === 'paused')
      throw new CommandError(EXIT.failed, 'Re-encoding is paused. Continue it with predastore rs resume.');
    return EXIT.ok;
  });
}

function comparisonOf(before: Status, after: Reply): Comparison {
  const valuesOf = (one: Status | Reply): Values => ({
    'the code': nameOf(one),
    '--write-floor': one.write_floor,
    '--limit': one.limit_mib_per_second,
  });
  const limitText = ({ limit_mib_per_second: limit }: Status | Reply): string | undefined =>
    limit === undefined ? undefined : `${limit} MiB/s`;
  const subject = 'the erasure coding of the cluster';
  // `rs set` would also end a pause.
  if (nameOf(before) === nameOf(after) && before.write_floor === after.write_floor)
    return {
      subject,
      before: { 'the limit': limitText(before) },
      after: { 'the limit': limitText(after) },
      command: ['rs', 'limit', String(before.limit_mib_per_second)],
    };
  const isWeaker =
    before.parity_shards < after.parity_shards ||
    before.node_failures_tolerated < after.node_failures_tolerated;
  return {
    subject,
    before: valuesOf(before),
    after: valuesOf(after),
    command: ['rs', 'set', nameOf(before)],
    options: { '--force': isWeaker },
  };
}

function requestOf({ subcommand, flags, args: [argument = ''] }: Input<typeof RS>): Request {
  if (subcommand === 'pause' && flags.wait === true)
    throw misuse('rs pause has nothing to wait for. Omit --wait.');
  if (subcommand === 'status') return {};
  if (subcommand === 'limit')
    return { action: subcommand, limit_mib_per_second: mibPerSecondIn('MIB', argument, LIMITS_MIB) };
  if (subcommand !== 'set') return { action: subcommand };
  const floor = flags['write-floor'];
  return {
    action: subcommand,
    ...codeOf('The code', argument),
    ...(floor !== undefined && {
      write_floor: wholeNumberIn('--write-floor', floor, { min: 1, max: SHARDS_MAX }),
    }),
    ...(flags.limit !== undefined && {
      limit_mib_per_second: mibPerSecondIn('--limit', flags.limit, LIMITS_MIB),
    }),
    ...(flags.force === true && { force: true }),
  };
}

export function codeOf(name: string, text: string): Pick<Request, 'data_shards' | 'parity_shards'> {
  const { k, m } = erasureCodeIn(name, text);
  return { data_shards: k, parity_shards: m };
}

/** Every action can be repeated, so a node that does not answer is followed by the next one. */
async function change(calls: NodeCalls, request: Request): Promise<Reply> {
  const answers: NodeAnswer<Reply>[] = [];
  for (const id of await calls.storageNodes()) {
    const answer = await calls.ask<Reply>(id, 'AdminErasure', request);
    if (answer.kind === 'answer') return answer.result;
    if (answer.reason.startsWith(NOT_READY) && (await calls.report(id, 'AdminStatus'))?.metadata_changing)
      throw new PredastoreError(
        'peer-unreachable',
        `${MEMBERS_CHANGING} Repeat the command when predastore metadata shows no change.`,
      );
    if (answer.reason.startsWith(REFUSED)) throw misuse(answer.reason.slice(REFUSED.length));
    answers.push(answer);
  }
  throw unanswered(answers);
}

function unanswered(answers: readonly NodeAnswer<Reply>[]): PredastoreError {
  const reasons = answers.flatMap((answer) =>
    answer.kind === 'answer' ? [] : `node ${answer.node}: ${answer.reason}`,
  );
  return new PredastoreError(
    'peer-unreachable',
    `No node answers (${reasons.join('; ')}). Run predastore status: the nodes may be down, changing the metadata members, or on an earlier release.`,
  );
}

async function statusOf(calls: NodeCalls): Promise<Status> {
  const ids = await calls.storageNodes();
  const answers = await Promise.all(ids.map((id) => calls.ask<Reply>(id, 'AdminErasure', {})));
  const rank = ({ reencoding }: Reply): number => (reencoding ? STATES.indexOf(reencoding.state) : 0);
  const replies = answers.flatMap((answer) => (answer.kind === 'answer' ? [answer.result] : []));
  const [slowest] = replies.sort((a, b) => rank(a) - rank(b) || Number(!a.codes) - Number(!b.codes));
  if (slowest === undefined) throw unanswered(answers);
  const {
    node_id: _id,
    reencoded_blobs: _blobs,
    reencoded_bytes: _bytes,
    failures: _failures,
    ...cluster
  } = slowest;
  return { ...cluster, nodes: answers.map(nodeReportOf) };
}

function nodeReportOf(answer: NodeAnswer<Reply>): NodeReport {
  if (answer.kind !== 'answer') return { node: answer.node, error: answer.reason };
  const { reencoded_blobs, reencoded_bytes, failures, reencoding } = answer.result;
  return { node: answer.node, reencoded_blobs, reencoded_bytes, failures, ...(reencoding && { reencoding }) };
}

/** Waits until re-encoding is done or paused, and prints its progress to standard error meanwhile. */
async function untilSettled(calls: NodeCalls, first: Status): Promise<Status> {
  let status = first;
  let printedMs = systemClock.monotonicMs();
  await waitUntil(async () => {
    status = await statusOf(calls);
    const state = status.reencoding?.state;
    if (state === undefined || state === 'done' || state === 'paused') return undefined;
    if (systemClock.monotonicMs() - printedMs < PROGRESS_INTERVAL_MS) return '';
    printedMs = systemClock.monotonicMs();
    return progressLine(status);
  });
  return status;
}

function describe(status: Status): readonly string[] {
  const { codes, limit_mib_per_second: limit, reencoding } = status;
  const survives = counted(status.node_failures_tolerated, 'node failure');
  const isActive = reencoding !== undefined && reencoding.state !== 'done';
  return [
    `New objects${reencoding?.classes ? ' of the class STANDARD' : ''} use RS ${nameOf(status)}. Their shards survive ${survives}.`,
    progressLine(status),
    ...(isActive && limit !== undefined ? [`Each node re-encodes at most ${limit} MiB/s.`] : []),
    ...(codes ?? []).map(
      (code) =>
        `${code.full_copy === true ? 'Full copies' : 'RS'} ${nameOf(code)}  ${counted(code.objects, 'object')}  ${bytesText(code.bytes)}`,
    ),
    ...status.nodes.flatMap((node) =>
      isActive || 'error' in node ? [nodeLine(node, reencoding?.problem)] : [],
    ),
  ];
}

function progressLine(status: Status): string {
  const { reencoding, codes } = status;
  if (reencoding?.state === 'done') return doneLine(status);
  if (codes === undefined)
    return `${reencoding?.state === 'paused' ? 'Re-encoding is paused. ' : ''}The stored objects are being counted.`;
  if (reencoding !== undefined)
    return jobLine(
      reencoding,
      codes.reduce((sum, { bytes }) => sum + bytes, 0),
    );
  const isCurrent = (code: (typeof codes)[number]): boolean =>
    code.full_copy === true ? code.parity_shards === status.parity_shards : nameOf(code) === nameOf(status);
  if (codes.every(isCurrent)) return 'No stored object has another code.';
  return `Some objects have another code. To re-encode them, run: predastore rs set ${nameOf(status)}`;
}

function doneLine(status: Status): string {
  if (status.reencoding?.classes === undefined)
    return `Re-encoding is done: every object has RS ${nameOf(status)}.`;
  return 'Re-encoding is done: no object has to move. "predastore class list" shows the storage classes.';
}

function jobLine(job: NonNullable<Reply['reencoding']>, totalBytes: number): string {
  const {
    state,
    remaining_objects: objects = 0,
    remaining_bytes: bytes = 0,
    eta_seconds: eta,
    problem,
  } = job;
  if (state === 'running' && objects === 0) return 'Re-encoding is checking that no object is left.';
  const percent = Math.floor(100 * (1 - bytes / Math.max(1, totalBytes)));
  const left = `${counted(objects, 'object')} (${bytesText(bytes)}) left`;
  const estimate = eta === undefined ? '' : `, about ${durationText(eta)}`;
  return `Re-encoding is ${state}: ${percent} % done, ${left}${estimate}.${problem === undefined ? '' : ` ${problem}`}`;
}

/** `printed` is the problem that the progress line has named already. */
function nodeLine(report: NodeReport, printed: string | undefined): string {
  if ('error' in report) return `node ${report.node}  does not answer: ${report.error}`;
  const { node, reencoded_blobs: blobs, reencoded_bytes: bytes, failures, reencoding } = report;
  const problem = reencoding?.problem ?? printed;
  const totals = `re-encoded ${counted(blobs, 'blob')} (${bytesText(bytes)}), ${counted(failures, 'failure')}`;
  return `node ${node}  ${totals}${problem === printed ? '' : `. ${problem ?? ''}`}`;
}

function nameOf({ data_shards: k, parity_shards: m }: Pick<Reply, 'data_shards' | 'parity_shards'>): string {
  return `${k}+${m}`;
}
