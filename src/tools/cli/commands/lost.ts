// `predastore lost list` names the objects that cannot be read, and `predastore lost discard` removes those
// that are lost. Both print page by page, so their memory does not grow with the loss.

import { once } from 'node:events';
import type { ReplyOf } from '../../../contracts/operations.ts';
import { bytesText } from '../../../base/core/amounts.ts';
import { counted, nodeList } from '../../../cluster/health/phrases.ts';
import type { LOST } from '../declarations/lost.ts';
import type { Input } from '../input.ts';
import { EXIT, misuse } from '../command.ts';
import { escapedFor, textFor } from '../terminal.ts';
import { confirm } from './confirm.ts';
import { withCalls, type NodeCalls } from './node-calls.ts';

type Flags = Input<typeof LOST>['flags'];
type Listed = ReplyOf<'AdminListLost'>['objects'][number];
type Entry = Listed & { readonly outcome?: string; readonly reason?: string };

interface Page {
  readonly objects: readonly Entry[];
  readonly next: string;
}

export function lost(input: Input<typeof LOST>): Promise<number> {
  const { flags, subcommand } = input;
  if (subcommand === 'discard' && (flags.all === true) === (flags.bucket !== undefined))
    throw misuse('Choose what to discard with either --all or --bucket NAME [--key KEY].');
  return withCalls(input, (calls) => (subcommand === 'discard' ? discard(calls, flags) : list(calls, flags)));
}

async function list(calls: NodeCalls, flags: Flags): Promise<number> {
  const totals = { lost: 0, unavailable: 0 };
  await print(flags, unreadable(calls, flags), ({ state }) => void (totals[state] += 1));
  const advice = [
    ...(totals.lost > 0 ? ['Write lost objects again, or give them up with "predastore lost discard".'] : []),
    ...(totals.unavailable > 0
      ? ['Unavailable objects may be readable when their nodes or disks return.']
      : []),
  ];
  const summary = `${totals.lost} lost, ${totals.unavailable} unavailable.`;
  await finish(
    flags,
    totals,
    advice.length === 0 ? ['No object is lost or unavailable.'] : [summary, ...advice],
  );
  return EXIT.ok;
}

async function discard(calls: NodeCalls, flags: Flags): Promise<number> {
  const isDryRun = flags['dry-run'] === true;
  if (flags.yes !== true && !isDryRun) {
    let count = 0;
    for await (const entry of unreadable(calls, flags)) count += Number(isDiscardable(entry, flags));
    if (count === 0) return printOutcomes(flags, planned(calls, flags));
    await confirm(
      `Permanently discard ${counted(count, 'lost object')}, also from snapshots and under Object Lock?`,
    );
  }
  const request = {
    ...selectionOf(flags),
    all: flags.all === true,
    partly_readable: flags['partly-readable'] === true,
  };
  const done = entriesOf((after) => calls.askAny('AdminDiscardLost', { ...request, after }));
  return printOutcomes(flags, isDryRun ? planned(calls, flags) : done);
}

async function printOutcomes(flags: Flags, entries: AsyncIterable<Entry>): Promise<number> {
  const totals = { discarded: 0, kept: 0 };
  const kept = { lost: 0, partly: 0, waiting: 0 };
  await print(flags, entries, (entry) => {
    totals[entry.outcome === 'kept' ? 'kept' : 'discarded'] += 1;
    if (entry.outcome !== 'kept') return;
    kept.lost += Number(entry.state === 'lost');
    kept.partly += Number(entry.partly_readable && flags['partly-readable'] !== true);
    kept.waiting += Number(entry.waiting_for !== undefined);
  });
  await finish(flags, totals, [
    `${flags['dry-run'] === true ? 'Would discard' : 'Discarded'} ${counted(totals.discarded, 'object')}; ${totals.kept} kept.`,
    ...(kept.partly > 0 ? ['Save the readable parts with range requests, then add --partly-readable.'] : []),
    ...(kept.waiting > 0 ? ['Bring the nodes and disks back first, or remove them with --force.'] : []),
  ]);
  return kept.lost > 0 ? EXIT.failed : EXIT.ok;
}

async function* planned(calls: NodeCalls, flags: Flags): AsyncGenerator<Entry> {
  for await (const entry of unreadable(calls, flags))
    yield { ...entry, outcome: isDiscardable(entry, flags) ? 'would-discard' : 'kept' };
}

function isDiscardable(entry: Listed, flags: Flags): boolean {
  return entry.waiting_for === undefined && (!entry.partly_readable || flags['partly-readable'] === true);
}

function selectionOf({ bucket, key }: Flags): { readonly bucket?: string; readonly key?: string } {
  return { ...(bucket !== undefined && { bucket }), ...(key !== undefined && { key }) };
}

function unreadable(calls: NodeCalls, flags: Flags): AsyncGenerator<Entry> {
  return entriesOf((after) => calls.askAny('AdminListLost', { ...selectionOf(flags), after }));
}

async function* entriesOf(fetchPage: (after: string) => Promise<Page>): AsyncGenerator<Entry> {
  let after = '';
  do {
    const page = await fetchPage(after);
    yield* page.objects;
    after = page.next;
  } while (after !== '');
}

/** With --json this begins the document, and `finish` ends it. */
async function print(
  flags: Flags,
  entries: AsyncIterable<Entry>,
  count: (entry: Entry) => void,
): Promise<void> {
  const opening = '{\n  "objects": [';
  let isFirst = true;
  for await (const entry of entries) {
    count(entry);
    await write(
      flags.json === true
        ? `${isFirst ? opening : ','}\n    ${escapedFor(process.stdout, JSON.stringify(entry))}`
        : textFor(process.stdout, [lineOf(entry)]),
    );
    isFirst = false;
  }
  if (flags.json === true) await write(isFirst ? `${opening}]` : '\n  ]');
}

function finish(
  flags: Flags,
  totals: Readonly<Record<string, number>>,
  lines: readonly string[],
): Promise<void> {
  const fields = Object.entries(totals).map(([name, count]) => `,\n  "${name}": ${count}`);
  return write(flags.json === true ? `${fields.join('')}\n}\n` : textFor(process.stdout, lines));
}

async function write(text: string): Promise<void> {
  if (!process.stdout.write(text)) await once(process.stdout, 'drain');
}

function lineOf(entry: Entry): string {
  const { snapshots = [], snapshot_count: count = 0, waiting_for: nodes, reason } = entry;
  const more = count > snapshots.length ? ` and ${count - snapshots.length} more` : '';
  const notes = [
    holderOf(entry),
    entry.size === 0 ? 'size unknown' : bytesText(entry.size),
    ...(entry.partly_readable ? [`partly readable (${bytesText(entry.lost_bytes)} affected)`] : []),
    ...(count > 0 ? [`in ${count === 1 ? 'snapshot' : 'snapshots'} ${snapshots.join(', ')}${more}`] : []),
    ...(nodes === undefined ? [] : [`waits for ${nodeList(nodes)}`]),
    ...(reason === undefined ? [] : [reason]),
  ];
  return `${(entry.outcome ?? entry.state).padEnd(13)} ${entry.bucket} ${JSON.stringify(entry.key)}  ${notes.join('; ')}`;
}

function holderOf({
  held_by: holder,
  version_id: version,
  upload_id: upload,
  part_number: part,
}: Entry): string {
  if (holder === 'upload') return `part ${String(part)} of open upload ${String(upload)}`;
  const name = { current: 'current', version: 'noncurrent', snapshot: 'earlier' }[holder];
  return version === undefined ? `${name} object` : `${name} version ${version}`;
}
