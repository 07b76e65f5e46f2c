// `predastore snapshot restore` puts a bucket or a prefix back to its state in a snapshot.
//
// It previews the changes, asks for confirmation, takes an undo snapshot, and restores. A last preview then
// finds the keys that other clients wrote meanwhile.

import { restorePages, withRetries } from '../../../net/client/snapshot-pages.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import type { SnapshotOperation } from '../../../contracts/operations/snapshots.ts';
import { isS3Error } from '../../../contracts/s3-errors.ts';
import { present } from '../../../base/core/assert.ts';
import { counted } from '../../../cluster/health/phrases.ts';
import { systemRandom } from '../../../base/platform/random.ts';
import { outputDelivered } from '../../../base/platform/exit.ts';
import type { SNAPSHOT } from '../declarations/snapshot.ts';
import type { Input } from '../input.ts';
import { EXIT, report, reportEvent } from '../command.ts';
import { onOneLine, parseLocation, refuseLeadingSlash, show } from '../store/location.ts';
import type { Output } from '../store/output.ts';
import { confirm } from './confirm.ts';
import { holdWarner } from './hold-warning.ts';
import { withSnapshotCalls } from './snapshot-calls.ts';
import type { Ask } from './tenant-calls.ts';

type Request = RequestOf<'RestoreSnapshot'>;
type Page = ReplyOf<'RestoreSnapshot'>;
type Totals = Record<'Snapshot' | 'Restored' | 'Removed' | 'Failed', number>;

interface Result extends Totals {
  /** The keys that differ from the snapshot after the restore. */
  readonly Differing: number;
  readonly UndoSnapshot?: number | undefined;
}

interface Session {
  readonly ask: Ask<SnapshotOperation>;
  readonly flags: Input<typeof SNAPSHOT>['flags'];
  readonly output: Output;
  /** The bucket and the prefix, for messages. */
  readonly target: string;
  readonly warnOfHold: (page: Page) => void;
}

export function restore(input: Input<typeof SNAPSHOT>): Promise<number> {
  const { flags, args } = input;
  refuseLeadingSlash(args[1]);
  const location = parseLocation(args[1], 'bucket');
  const request = {
    Bucket: location.bucket,
    Snapshot: args[0] ?? '',
    Prefix: location.key,
    EncodingType: 'url' as const,
  };
  const output = input.output(flags.json === true, false);
  return withSnapshotCalls(input, (ask) => {
    const session = { ask, flags, output, target: show(location), warnOfHold: holdWarner(output) };
    return flags['dry-run'] === true ? dryRun(session, request) : restoreAll(session, request);
  });
}

async function dryRun(session: Session, request: Request): Promise<number> {
  const { flags, output, target } = session;
  const totals = await run(session, { ...request, DryRun: true }, (page) => {
    for (const { Key } of page.Restored)
      reportEvent(flags, { Key, Action: 'restore' }, [`restore ${onOneLine(Key)}`]);
    for (const { Key } of page.Removed)
      reportEvent(flags, { Key, Action: 'remove' }, [`remove ${onOneLine(Key)}`]);
    logErrors(output, page);
  });
  if (countOf(totals) === 0) warnOfNoChange(session, request, totals);
  output.log(`${target}: a restore would ${planOf(totals)}. Nothing was changed.`);
  return totals.Failed === 0 ? EXIT.ok : EXIT.failed;
}

async function restoreAll(session: Session, asked: Request): Promise<number> {
  const { flags, output, target } = session;
  const preview = await run(session, { ...asked, DryRun: true });
  // A name could be given to another snapshot while the question is open.
  const request = { ...asked, Snapshot: String(preview.Snapshot) };
  const printErrors = (page: Page): void => logErrors(output, page);
  if (preview.Restored + preview.Removed === 0) {
    if (preview.Failed > 0) await run(session, { ...request, DryRun: true }, printErrors);
    else warnOfNoChange(session, request, preview);
    return conclude(session, { ...preview, Differing: preview.Failed });
  }
  const wantsUndo = flags['no-undo'] !== true;
  if (flags.yes !== true) {
    const undoing = wantsUndo ? 'An undo snapshot is taken first.' : 'No undo snapshot is taken.';
    await confirm(`${target}: snapshot ${request.Snapshot} would ${planOf(preview)}. ${undoing} Continue?`);
  }
  const undo = wantsUndo ? await takeUndoSnapshot(session, request.Bucket) : undefined;
  const limited = undo === undefined ? request : { ...request, UndoSnapshot: String(undo) };
  const totals = await run(session, limited, printErrors);
  const differing = countOf(await run(session, { ...request, DryRun: true }));
  return conclude(session, { ...totals, Differing: differing, UndoSnapshot: undo });
}

/** Runs all pages, and shows the progress on a terminal. */
async function run(
  { ask, output, target, warnOfHold }: Session,
  request: Request,
  onPage: (page: Page) => void = () => undefined,
): Promise<Totals> {
  const totals = { Snapshot: 0, Restored: 0, Removed: 0, Failed: 0 };
  const draw = (line: string): void => (output.isTerminal ? output.draw(line) : undefined);
  try {
    for await (const page of restorePages(
      { restoreSnapshot: (one) => ask('RestoreSnapshot', one) },
      request,
    )) {
      totals.Snapshot = page.Snapshot;
      totals.Restored += page.Restored.length;
      totals.Removed += page.Removed.length;
      totals.Failed += page.Errors.length;
      draw('');
      warnOfHold(page);
      onPage(withDecodedKeys(page));
      await outputDelivered();
      draw(
        `${target}: ${request.DryRun === true ? 'compared' : 'processed'} ${counted(countOf(totals), 'changed key')}`,
      );
    }
  } finally {
    draw('');
  }
  return totals;
}

/** Over HTTP the keys are percent-encoded, because XML cannot carry every key. */
function withDecodedKeys(page: Page): Page {
  if (page.EncodingType !== 'url') return page;
  const decoded = <Entry extends { Key: string }>(entries: Entry[]): Entry[] =>
    entries.map((entry) => ({ ...entry, Key: decodeURIComponent(entry.Key) }));
  return {
    ...page,
    Restored: decoded(page.Restored),
    Removed: decoded(page.Removed),
    Errors: decoded(page.Errors),
  };
}

/** The snapshot has a unique name, so that a retry finds the one of an attempt whose reply was lost. */
async function takeUndoSnapshot({ ask, output, target }: Session, bucket: string): Promise<number> {
  const name = `undo-${systemRandom.bytes(6).toString('hex')}`;
  const { Number: number } = await withRetries(async () => {
    try {
      return await ask('CreateSnapshot', { Buckets: [bucket], Name: name });
    } catch (error) {
      const cause = error instanceof Error ? error.cause : undefined;
      if (!isS3Error(cause) || cause.code !== 'SnapshotAlreadyExists') throw error;
      return present(
        (await ask('ListSnapshots', { Snapshot: name })).Snapshots[0],
        'the snapshot of that name',
      );
    }
  });
  output.log(
    `To undo this restore, restore snapshot ${number} to ${target}. Delete that snapshot when you no longer need it.`,
  );
  return number;
}

/** The comparison cannot tell a prefix that is unchanged from one that was mistyped. */
function warnOfNoChange({ output }: Session, { Bucket, Prefix = '' }: Request, { Snapshot }: Totals): void {
  const Message =
    Prefix === ''
      ? `there is nothing to restore, because no key of ${Bucket} differs from snapshot ${Snapshot}.`
      : `there is nothing to restore. Either no key of ${Bucket} begins with ${JSON.stringify(Prefix)}, or none of them differs from snapshot ${Snapshot}.`;
  output.log(
    output.json ? JSON.stringify({ Code: 'NothingFound', Message }) : `predastore: warning: ${Message}`,
  );
}

function logErrors(output: Output, { Errors }: Page): void {
  for (const error of Errors)
    output.log(
      output.json ? JSON.stringify(error) : `${onOneLine(error.Key)}: ${error.Message} (${error.Code})`,
    );
}

function countOf({ Restored, Removed, Failed }: Totals): number {
  return Restored + Removed + Failed;
}

function planOf({ Restored, Removed, Failed }: Totals): string {
  return `restore ${counted(Restored, 'object')} and remove ${Removed}${Failed === 0 ? '' : `, and fail for ${Failed}`}`;
}

function conclude({ flags, target }: Session, result: Result): number {
  const { Snapshot, Restored, Removed, Failed, Differing } = result;
  const totals = `${target}: ${counted(Restored, 'object')} restored, ${Removed} removed, ${Failed} failed`;
  const verdict =
    Differing === 0
      ? `It equals snapshot ${Snapshot}.`
      : `It still differs from snapshot ${Snapshot} in ${counted(Differing, 'key')}, because of failures or writes during the restore. Use --dry-run for the list.`;
  // A mistyped prefix equals every snapshot.
  report(flags, result, countOf(result) + Differing === 0 ? [totals] : [totals, verdict]);
  return Failed === 0 ? EXIT.ok : EXIT.failed;
}
