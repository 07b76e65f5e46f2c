// Brings the imported users of an account to the planned state.
//
// Invariants:
//   1. The cluster checks every identity before the first one is changed.
//   2. A key that was imported earlier, and is not imported now, ends before anything is granted. So does one
//      that MinIO has disabled, and changed users precede new ones.
//   3. No key gains a bucket from elsewhere through a wildcard, unless the operator accepts it.

import { present } from '../../../../../base/core/assert.ts';
import { getOrCreate } from '../../../../../base/core/maps.ts';
import { inParallel } from '../../../../../base/platform/parallel.ts';
import type { ReplyOf, RequestOf } from '../../../../../contracts/operations.ts';
import { isS3Error } from '../../../../../contracts/s3-errors.ts';
import { CommandError, EXIT, misuse } from '../../../command.ts';
import type { NodeCalls } from '../../../commands/node-calls.ts';
import { listUsers, recordsRemovals } from '../../../commands/user.ts';
import { printMessage } from '../../../terminal.ts';
import type { Acceptances } from './acceptances.ts';
import { quoted } from './archived-json.ts';
import { DIFFERENCES, type Difference } from './differences.ts';
import { otherBuckets, reachesOf } from './existing-buckets.ts';
import { keyList, type IdentityReport } from './identity-report.ts';
import type { PlannedIdentity } from './plan-identities.ts';

type User = ReplyOf<'AdminRemoveUser'>;
type Request = RequestOf<'AdminImportUser'>;
/** `restore` is set if the request had it. */
type Reply = ReplyOf<'AdminImportUser'> & Pick<Request, 'restore'>;
/** By the id of the key. */
type Replies = ReadonlyMap<string, Reply>;

const NAMED_REFUSALS_MAX = 10;
/** Each import waits for several commits. */
const CONCURRENT_IMPORTS = 16;

export interface Application {
  readonly calls: NodeCalls;
  readonly account: string;
  readonly report: IdentityReport;
  readonly isDryRun: boolean;
  /** Remove the users that are no longer in the archive, instead of deactivating their keys. */
  readonly deletes: boolean;
  readonly knowsRootUser: boolean;
  readonly accepted: Acceptances;
  /** When each was created here, by name. */
  readonly bucketsFromMinio: ReadonlyMap<string, string>;
}

export async function applyIdentities(planned: readonly PlannedIdentity[], run: Application): Promise<void> {
  const users = await listUsers(run.calls, { account: run.account });
  const earlier = new Map(
    users.flatMap((one) => (one.imported_key ? [[one.imported_key, one] as const] : [])),
  );
  if (!run.knowsRootUser) requireKnownParents(planned, earlier);
  const checked = await checkAll(planned, run);
  await checkBuckets(planned, checked, run);
  await warnOfUnknownRemovals(checked, run);
  const inArchive = new Set(planned.map(({ id }) => id));
  for (const [id, user] of earlier) if (!inArchive.has(id)) await endAbsent(id, user, run);
  for (const { id, differences } of planned.filter(({ user }) => user === undefined)) {
    const user = earlier.get(id);
    if (user !== undefined) await deactivate(id, user, differences, run);
    else run.report.add({ access_key_id: id, outcome: 'not-imported', is_active: false }, differences);
  }
  const replies = run.isDryRun ? checked : new Map([...checked, ...(await putAll(planned, checked, run))]);
  for (const identity of planned)
    reportImport(identity, replies.get(identity.id), earlier.get(identity.id), run);
}

/** Otherwise a forgotten option would deactivate the service accounts of the root user. */
function requireKnownParents(planned: readonly PlannedIdentity[], earlier: ReadonlyMap<string, User>): void {
  const { id, unknownParent } = planned.find((one) => one.unknownParent && earlier.has(one.id)) ?? {};
  if (unknownParent === undefined) return;
  throw misuse(
    `the service account ${id} was imported before, but its parent ${quoted(unknownParent)} is not in the archive. Name MinIO's root user with --root-user. Nothing was changed.`,
  );
}

/** Throws for buckets that the operator must accept, except in a dry run, and lists the others. */
async function checkBuckets(
  planned: readonly PlannedIdentity[],
  checked: Replies,
  run: Application,
): Promise<void> {
  const { calls, account, report, accepted, bucketsFromMinio } = run;
  const others = await otherBuckets(calls, account, bucketsFromMinio);
  const policies = new Map(
    planned.flatMap(({ id, user }) =>
      user && checked.get(id)?.turned_off !== 'user' ? [[id, user.policy] as const] : [],
    ),
  );
  const unaccepted = new Set<string>();
  for (const { isByName, buckets, ids } of reachesOf(policies, others)) {
    const difference = DIFFERENCES.existingBuckets(buckets);
    for (const id of ids) report.list(difference, id);
    const open = buckets.filter((name) => !accepted.hasBucket(name));
    if (!isByName && ids.some((id) => mayGrant(checked.get(id))))
      for (const name of open) unaccepted.add(name);
  }
  if (unaccepted.size === 0) return;
  const problem = DIFFERENCES.unacceptedBuckets(account, [...unaccepted].sort());
  if (!run.isDryRun) throw new CommandError(EXIT.failed, problem.message);
  report.list(problem);
}

async function warnOfUnknownRemovals(checked: Replies, { calls }: Application): Promise<void> {
  const ids = [...checked].flatMap(([id, { outcome }]) => (outcome === 'created' ? id : []));
  if (ids.length === 0 || (await recordsRemovals(calls))) return;
  printMessage(
    `Warning: the cluster records removed users only after "predastore upgrade finalize". The import creates these keys, even if their users were removed here: ${keyList(ids)}. Remove unwanted ones both at MinIO and here.`,
  );
}

function mayGrant(reply: Reply | undefined): boolean {
  return reply?.outcome !== 'unchanged' && reply?.adds_no_access !== true;
}

async function check(request: Request, { calls, accepted }: Application): Promise<Reply> {
  const reply = await calls.askAny('AdminImportUser', { ...request, dry_run: true });
  if (reply.turned_off === undefined || !accepted.restores(request.access_key_id)) return reply;
  return {
    ...(await calls.askAny('AdminImportUser', { ...request, dry_run: true, restore: true })),
    restore: true,
  };
}

/** Returns what each import would do. Throws one error for all the identities that the cluster refuses. */
async function checkAll(planned: readonly PlannedIdentity[], run: Application): Promise<Replies> {
  const replies = new Map<string, Reply>();
  const refusals: { readonly id: string; readonly message: string }[] = [];
  for (const { id, user } of planned) {
    if (user === undefined) continue;
    try {
      replies.set(id, await check({ account: run.account, access_key_id: id, user }, run));
    } catch (error) {
      if (!(error instanceof CommandError) || !isS3Error(error.cause) || error.cause.status !== 409)
        throw error;
      refusals.push({ id, message: error.message });
    }
  }
  const [first, ...others] = refusals;
  if (first === undefined) return replies;
  const named = others.slice(0, NAMED_REFUSALS_MAX).map(({ id }) => id);
  const more =
    others.length === 0 ? '' : ` The cluster refuses ${others.length} more, such as ${named.join(', ')}.`;
  throw new CommandError(
    EXIT.failed,
    `${first.id} cannot be imported. ${first.message}${more} Nothing was changed.`,
  );
}

/** Imports what is not up to date. Identities that compete for one user name follow each other. */
async function putAll(
  planned: readonly PlannedIdentity[],
  checked: Replies,
  { calls, account }: Application,
): Promise<Replies> {
  const phases = [0, 1, 2].map(() => new Map<string, Request[]>());
  for (const { id, user } of planned) {
    const { outcome, turned_off: turnedOff, restore } = checked.get(id) ?? {};
    if (user === undefined || turnedOff === 'user') continue;
    // An interrupted import may have left the role sessions of an inactive key.
    if (outcome === 'unchanged' && user.is_active) continue;
    const byName = present(phases[phaseOf(user, checked.get(id))], 'a phase');
    getOrCreate(byName, user.name.toLowerCase(), () => []).push({
      account,
      access_key_id: id,
      user,
      ...(restore && { restore }),
    });
  }
  const replies = new Map<string, Reply>();
  const put = async (requests: readonly Request[]): Promise<void> => {
    for (const request of requests)
      replies.set(request.access_key_id, await calls.askAny('AdminImportUser', request));
  };
  for (const byName of phases) await inParallel([...byName.values()], put, CONCURRENT_IMPORTS);
  return replies;
}

/** Withdrawals come first, then changes that may withdraw or grant access, and then new users. */
function phaseOf({ is_active: isActive }: NonNullable<Request['user']>, reply: Reply | undefined): number {
  if (reply?.outcome === 'created') return 2;
  return isActive && mayGrant(reply) ? 1 : 0;
}

function reportImport(
  { id, user, differences }: PlannedIdentity,
  reply: Reply | undefined,
  earlier: User | undefined,
  { report }: Application,
): void {
  if (user === undefined || reply === undefined) return;
  const { name, outcome, turned_off: turnedOff } = reply;
  const isActive = user.is_active && (turnedOff === undefined || turnedOff === 'policy');
  report.add(
    {
      access_key_id: id,
      ...(turnedOff !== 'user' && { user: name }),
      outcome,
      is_active: isActive,
      ...(user.expires !== undefined && { expires: user.expires }),
    },
    [
      ...differences,
      ...(turnedOff === undefined ? [] : [DIFFERENCES.turnedOff[turnedOff]]),
      ...(user.is_active ? [] : survivingKeys(id, earlier)),
    ],
  );
}

async function endAbsent(id: string, user: User, run: Application): Promise<void> {
  if (!run.deletes) return deactivate(id, user, [DIFFERENCES.absent], run);
  if (!run.isDryRun) await remove(user, run);
  run.report.add({ access_key_id: id, user: user.name, outcome: 'removed', is_active: false }, []);
}

async function remove({ account, name }: User, { calls }: Application): Promise<void> {
  await calls.askAny('AdminRemoveUser', { account, name, by_import: true });
}

async function deactivate(
  id: string,
  user: User,
  reasons: readonly Difference[],
  { calls, account, report, isDryRun }: Application,
): Promise<void> {
  if (!isDryRun && user.access_key_ids.includes(id))
    await calls.askAny('AdminImportUser', { account, access_key_id: id });
  const row = { access_key_id: id, user: user.name, outcome: 'deactivated', is_active: false } as const;
  report.add(row, [...reasons, ...survivingKeys(id, user)]);
}

function survivingKeys(id: string, user: User | undefined): readonly Difference[] {
  return user?.access_key_ids.some((other) => other !== id) === true ? [DIFFERENCES.otherKeys] : [];
}
