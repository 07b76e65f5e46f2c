// `predastore snapshot restore` puts a bucket or a prefix back to its state in a snapshot.
//
// It previews the changes, asks for confirmation, takes an undo snapshot, and restores. A last preview then
// finds the keys that other clients wrote meanwhile.
//
// Invariant: it changes only the keys of a preview that the user has confirmed. The undo snapshot fixes the
// keys of the restore, and the command asks again if they are not those of the first preview.

import { createHash } from 'node:crypto';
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
import { decodedKey, logKeyErrors } from './key-errors.ts';
import { withSnapshotCalls } from './snapshot-calls.ts';
import type { Ask } from './tenant-calls.ts';

type Request = RequestOf<'RestoreSnapshot'>;
type Page = ReplyOf<'RestoreSnapshot'>;
type Totals = Record<
  'Snapshot' | 'Restored' | 'Removed' | 'Failed' | 'LocksNotRestored' | 'AclsNotRestored',
  number
>;

interface Preview {
  readonly totals: Totals;
  /** Of the keys that would be restored and removed. */
  readonly digest: string;
}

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
    ...(flags['revert-volumes'] === true && { RevertVolumes: true }),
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
    for (const [Action, entries] of [
      ['restore', page.Restored],
      ['remove', page.Removed],
    ] as const)
      for (const Key of entries.map((entry) => decodedKey(page, entry.Key)))
        reportEvent(flags, { Key, Action }, [`${Action} ${onOneLine(Key)}`]);
    logKeyErrors(output, page);
  });
  if (countOf(totals) === 0) warnOfNoChange(session, request, totals);
  output.log(`${target}: a restore would ${planOf(totals)}. Nothing was changed.`);
  for (const line of limitsOf(totals)) output.log(line);
  return totals.Failed === 0 ? EXIT.ok : EXIT.failed;
}

async function restoreAll(session: Session, asked: Request): Promise<number> {
  const { flags, output, target } = session;
  const first = await preview(session, asked);
  const { totals: planned } = first;
  // A name could be given to another snapshot while the question is open.
  const request = { ...asked, Snapshot: String(planned.Snapshot) };
  const printErrors = (page: Page): void => logKeyErrors(output, page);
  if (planned.Restored + planned.Removed === 0) {
    if (planned.Failed > 0) await run(session, { ...request, DryRun: true }, printErrors);
    else warnOfNoChange(session, request, planned);
    return conclude(session, { ...planned, Differing: planned.Failed });
  }
  const wantsUndo = flags['no-undo'] !== true;
  if (flags.yes !== true) {
    const undoing = wantsUndo
      ? 'An undo snapshot is taken first.'
      : 'No undo snapshot is taken, so it also reverts what clients write while it runs.';
    await confirm(`${target}: snapshot ${request.Snapshot} would ${planOf(planned)}. ${undoing} Continue?`);
  }
  const undo = wantsUndo ? await takeUndoSnapshot(session, request.Bucket) : undefined;
  const limited = undo === undefined ? request : { ...request, UndoSnapshot: String(undo) };
  if (flags.yes !== true) await confirmChanges(session, limited, first);
  const totals = await run(session, limited, printErrors);
  const left = await run(session, { ...request, DryRun: true });
  const { LocksNotRestored, AclsNotRestored } = left;
  return conclude(session, {
    ...totals,
    LocksNotRestored,
    AclsNotRestored,
    Differing: countOf(left),
    UndoSnapshot: undo,
  });
}

/** Asks again for as long as clients have changed the keys of the restore while a question was open. */
async function confirmChanges(session: Session, request: Request, confirmed: Preview): Promise<void> {
  const now = await preview(session, request);
  if (now.digest === confirmed.digest) return;
  await confirm(
    `${session.target} has changed meanwhile. Snapshot ${request.Snapshot} would now ${planOf(now.totals)}. Continue?`,
  );
  if (request.UndoSnapshot === undefined) await confirmChanges(session, request, now);
}

async function preview(session: Session, request: Request): Promise<Preview> {
  const [restored, removed] = [createHash('sha256'), createHash('sha256')];
  const totals = await run(session, { ...request, DryRun: true }, (page) => {
    for (const { Key } of page.Restored) restored.update(JSON.stringify(Key));
    for (const { Key } of page.Removed) removed.update(JSON.stringify(Key));
  });
  return { totals, digest: restored.digest('hex') + removed.digest('hex') };
}

/** Runs all pages, and shows the progress on a terminal. */
async function run(
  { ask, output, target, warnOfHold }: Session,
  request: Request,
  onPage: (page: Page) => void = () => undefined,
): Promise<Totals> {
  const totals = { Snapshot: 0, Restored: 0, Removed: 0, Failed: 0, LocksNotRestored: 0, AclsNotRestored: 0 };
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
      totals.LocksNotRestored += page.LocksNotRestored ?? 0;
      totals.AclsNotRestored += page.AclsNotRestored ?? 0;
      draw('');
      warnOfHold(page);
      onPage(page);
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
function warnOfNoChange({ output }: Session, { Bucket, Prefix = '' }: Request, totals: Totals): void {
  if (limitsOf(totals).length > 0) return;
  const { Snapshot } = totals;
  const Message =
    Prefix === ''
      ? `there is nothing to restore, because no key of ${Bucket} differs from snapshot ${Snapshot}.`
      : `there is nothing to restore. Either no key of ${Bucket} begins with ${JSON.stringify(Prefix)}, or none of them differs from snapshot ${Snapshot}.`;
  output.log(
    output.json ? JSON.stringify({ Code: 'NothingFound', Message }) : `predastore: warning: ${Message}`,
  );
}

function countOf({ Restored, Removed, Failed }: Totals): number {
  return Restored + Removed + Failed;
}

function planOf({ Restored, Removed, Failed }: Totals): string {
  return `restore ${counted(Restored, 'object')} and remove ${Removed}${Failed === 0 ? '' : `, and fail for ${Failed}`}`;
}

function limitsOf({ LocksNotRestored: locks, AclsNotRestored: acls }: Totals): readonly string[] {
  return [
    ...(locks === 0
      ? []
      : [
          `A restore changes no locks: the retention or legal hold of ${counted(locks, 'object')} differs from the snapshot.`,
        ]),
    ...(acls === 0
      ? []
      : [`The bucket does not permit the ACL that ${counted(acls, 'object')} had in the snapshot.`]),
  ];
}

function conclude({ flags, target }: Session, result: Result): number {
  const { Snapshot, Restored, Removed, Failed, Differing } = result;
  const totals = `${target}: ${counted(Restored, 'object')} restored, ${Removed} removed, ${Failed} failed`;
  const limits = limitsOf(result);
  const equality =
    limits.length === 0 ? `It equals snapshot ${Snapshot}.` : `It has the objects of snapshot ${Snapshot}.`;
  const verdict =
    Differing === 0
      ? equality
      : `It still differs from snapshot ${Snapshot} in ${counted(Differing, 'key')}, because of failures or writes during the restore. Use --dry-run for the list.`;
  // A mistyped prefix equals every snapshot.
  report(flags, result, [totals, ...(countOf(result) + Differing === 0 ? [] : [verdict]), ...limits]);
  return Failed === 0 ? EXIT.ok : EXIT.failed;
}
