// `predastore bucket fast-reads` shows, sets and clears the fast-read options of a bucket or of the
// cluster.

import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { FAST_READ_LIMITS } from '../../../contracts/fast-read-limits.ts';
import { bytesText } from '../../../base/core/amounts.ts';
import { firstAnswer } from '../../../cluster/health/observe.ts';
import { counted } from '../../../cluster/health/phrases.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import type { BUCKET_FAST_READS } from '../declarations/bucket.ts';
import type { Input } from '../input.ts';
import { CommandError, EXIT, misuse, report } from '../command.ts';
import { printMessage } from '../terminal.ts';
import { actionOf, targetOf } from './bucket-settings.ts';
import { changeSetting, type Values } from './change-setting.ts';
import { printOutcome, withCalls, type NodeCalls } from './node-calls.ts';
import { wholeNumberIn } from '../values/numbers.ts';

type Flags = Input<typeof BUCKET_FAST_READS>['flags'];
type Conversion = ReplyOf<'AdminConvertBucket'>;
type Request = RequestOf<'AdminFastReads'>;
type Reply = ReplyOf<'AdminFastReads'>;

const VALUES = ['leases', 'write-once', 'full-copy', 'lease-ms'];
const POLL_MS = 500;
const PRINT_INTERVAL_MS = 10_000;

export function fastReads(input: Input<typeof BUCKET_FAST_READS>): Promise<number> {
  if (input.flags.cluster === true) return clusterLeases(input);
  const request = requestOf(input);
  const { bucket } = request;
  return withCalls(input, async (calls) => {
    const reply = await changeSetting(input, {
      read: async () => request.rules && (await calls.askAny('AdminFastReads', { bucket })),
      write: () => calls.askAny('AdminFastReads', request),
      compare: (before, after) => ({
        subject: `the fast reads of the bucket ${bucket}`,
        before: valuesOf(before),
        after: valuesOf(after),
        command: ['bucket', 'fast-reads', bucket],
      }),
    });
    if (input.flags.convert !== true) {
      report(input.flags, reply, linesOf(reply));
      return EXIT.ok;
    }
    const conversion = await convert(calls, reply.bucket);
    report(input.flags, { ...reply, conversion }, [...linesOf(reply), progressOf(conversion)]);
    if (conversion.failures === 0) return EXIT.ok;
    throw new CommandError(EXIT.failed, 'Some objects were not converted. Repeat the command.');
  });
}

function clusterLeases(input: Input<typeof BUCKET_FAST_READS>): Promise<number> {
  const request = clusterRequestOf(input.flags);
  const off = 'the cluster has no read leases for all buckets; a bucket may have its own';
  return printOutcome(input, async (calls) => {
    const json = await changeSetting(input, {
      read: async () => (request.enabled === undefined ? undefined : calls.askAny('AdminClusterLeases', {})),
      write: () => calls.askAny('AdminClusterLeases', request),
      compare: (before, after) => ({
        subject: 'the fast reads of the cluster',
        before: { '--leases': before.enabled || undefined, '--lease-ms': before.lease_ms },
        after: { '--leases': after.enabled, '--lease-ms': after.lease_ms },
        command: ['bucket', 'fast-reads'],
        options: { '--cluster': true },
      }),
    });
    return { json, lines: [json.lease_ms === undefined ? off : clusterLine(json.lease_ms)] };
  });
}

function valuesOf({ rules, lease_ms: leaseMs }: Reply): Values {
  const patterns = (option: 'write_once' | 'full_copy'): string[] =>
    rules.filter((rule) => rule[option] === true).map(({ keys }) => keys);
  const some = patterns('write_once').filter((keys) => keys !== '*');
  const copied = patterns('full_copy');
  return {
    '--leases': patterns('write_once').includes('*') || undefined,
    '--write-once': some.length === 0 ? undefined : some,
    '--full-copy': copied.length === 0 ? undefined : copied,
    '--lease-ms': leaseMs,
  };
}

function clusterRequestOf(flags: Flags): RequestOf<'AdminClusterLeases'> {
  const { leases = false, 'lease-ms': lease } = flags;
  const ofBucket = (['bucket', 'write-once', 'full-copy', 'convert'] as const).find(
    (name) => flags[name] !== undefined,
  );
  if (ofBucket !== undefined)
    throw misuse(`--${ofBucket} applies to one bucket: leave it out, or leave out --cluster`);
  const clears = actionOf(flags, VALUES) === 'clear';
  if (lease !== undefined && !leases) throw misuse('--lease-ms applies only together with --leases');
  if (!clears && !leases) return {};
  return { enabled: leases, ...(lease !== undefined && { lease_ms: leaseMsOf(lease) }) };
}

const clusterLine = (leaseMs: number): string =>
  `all keys of all buckets are read under a lease of ${leaseMs} ms`;

/** Lets one node convert the bucket, and prints the progress to standard error meanwhile. */
async function convert(calls: NodeCalls, bucket: string): Promise<Conversion> {
  const ids = await calls.storageNodes();
  const node = await firstAnswer(ids.map(async (id) => (await calls.report(id, 'AdminStatus')) && id));
  if (node === undefined) throw new CommandError(EXIT.unavailable, 'No node answers. See predastore status.');
  let printedMs = systemClock.monotonicMs();
  for (let waitMs = 0; ; waitMs = POLL_MS) {
    await systemClock.sleep(waitMs);
    const answer = await calls.ask<Conversion>(node, 'AdminConvertBucket', { bucket });
    if (answer.kind !== 'answer')
      throw new CommandError(
        EXIT.failed,
        `Node ${node} failed to convert the bucket (${answer.reason}). Repeat the command to continue.`,
      );
    if (answer.result.state === 'done') return answer.result;
    if (systemClock.monotonicMs() - printedMs < PRINT_INTERVAL_MS) continue;
    printedMs = systemClock.monotonicMs();
    printMessage(progressOf(answer.result));
  }
}

function progressOf({ converted_blobs: blobs, converted_bytes: bytes, problem }: Conversion): string {
  return `Converted ${counted(blobs, 'blob')} of ${bytesText(bytes)}.${problem === undefined ? '' : ` ${problem}`}`;
}

function requestOf(input: Input<typeof BUCKET_FAST_READS>): Request {
  const { flags } = input;
  const { bucket } = targetOf(input);
  const { 'lease-ms': lease } = flags;
  if (bucket === undefined)
    throw misuse('name a bucket, as in "predastore bucket fast-reads photos", or give --cluster');
  const action = actionOf(flags, VALUES);
  if (action === 'show' && flags.convert === true)
    throw misuse('--show changes nothing: leave it out, or leave out --convert');
  const rules = rulesOf(flags);
  if (lease !== undefined && !rules.some((rule) => rule.write_once))
    throw misuse('--lease-ms applies only together with --write-once PATTERN or --leases');
  if (action !== 'clear' && rules.length === 0) return { bucket };
  return { bucket, rules, ...(lease !== undefined && { lease_ms: leaseMsOf(lease) }) };
}

function rulesOf(flags: Flags): NonNullable<Request['rules']> {
  const { 'write-once': some = [], 'full-copy': fullCopy = [] } = flags;
  const writeOnce = flags.leases === true ? ['*', ...some] : some;
  const { rulesMax, patternLengthMax } = FAST_READ_LIMITS;
  const patterns = [...new Set([...writeOnce, ...fullCopy])];
  if (patterns.length > rulesMax)
    throw misuse(`a bucket may have at most ${rulesMax} patterns; combine some with * or ?`);
  if (patterns.some(({ length }) => length === 0 || length > patternLengthMax))
    throw misuse(`a pattern has 1 to ${patternLengthMax} characters; '*' matches every key`);
  return patterns.map((keys) => ({
    keys,
    write_once: writeOnce.includes(keys),
    full_copy: fullCopy.includes(keys),
  }));
}

function leaseMsOf(text: string): number {
  const { leaseMsMin, leaseMsMax } = FAST_READ_LIMITS;
  return wholeNumberIn('--lease-ms', text, { min: leaseMsMin, max: leaseMsMax });
}

function linesOf(reply: Reply): string[] {
  const { cluster_lease_ms: clusterMs } = reply;
  return [...ruleLines(reply), ...(clusterMs === undefined ? [] : [clusterLine(clusterMs)])];
}

function ruleLines({ bucket, rules, lease_ms: leaseMs }: Reply): string[] {
  if (rules.length === 0) return [`bucket ${bucket} has no fast-read options`];
  return rules.map(({ keys, write_once: writeOnce, full_copy: fullCopy }) => {
    const options = [
      ...(writeOnce === true ? [`write-once with a lease of ${leaseMs} ms`] : []),
      ...(fullCopy === true ? ['full copies'] : []),
    ];
    return `${bucket}/${keys}: ${options.join(', ')}`;
  });
}
