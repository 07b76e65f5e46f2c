// Answers `s3.admin.erasure`: reports the erasure codes in use, and changes the code or the re-encoding job.
//
// The code and the job are fields of the cluster record, so one commit changes both for all nodes.
//
// Invariant: a request that is refused changes nothing.

import type { ClusterLayout } from '../layout/cluster-layout.ts';
import { withCode } from '../layout/code-choice.ts';
import type { Config } from '../../contracts/config/config.ts';
import { defaultWriteFloor } from '../../contracts/config/settings/topology.ts';
import type { ClusterRecord } from '../../contracts/cluster-record.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { invalidRequest } from '../../contracts/s3-errors.ts';
import type { ClassSettings } from '../../contracts/storage-classes.ts';
import { MIB, SHARDS_MAX } from '../../base/core/limits.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { Survey } from '../../objects/survey/survey.ts';
import { refusalOf, type Growth, type Observation } from './cluster-checks.ts';
import { codeName, codeOf, isSameCode, type BlobLayout } from '../../storage/placement/blob-layout.ts';
import { knowsClasses, wantedLayout, type PlacementRules } from '../../storage/placement/wanted-layout.ts';
import type { PlacementRing } from '../../storage/placement/pool.ts';
import type { Job, Reencoder } from './reencoder.ts';

type Request = RequestOf<'AdminErasure'>;
type Reply = ReplyOf<'AdminErasure'>;
type CodeRequest = Pick<Request, 'data_shards' | 'parity_shards' | 'write_floor' | 'force'>;
type Layout = Pick<ClusterLayout, 'self' | 'config' | 'record' | 'change'>;

export interface ErasureAdminParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly layout: Layout;
  readonly reencoder: Reencoder;
  readonly metadata: Pick<MetadataPlane, 'blobs'>;
  readonly survey: Survey;
  readonly ring: PlacementRing;
  readonly observe: () => Promise<Observation>;
}

/** Undefined before the first `rs set` or `class set`. Without a limit of its own, it has that of repair. */
export function jobOf(layout: Layout): Job | undefined {
  const { record, config } = layout;
  if (record === undefined || !hasJob(record)) return undefined;
  const { paused = false, bytesPerSecond = config.maintenance.bytesPerSecondMax } = record.reencoding ?? {};
  return { rules: rulesOf(layout, record), isPaused: paused, bytesPerSecond: Math.max(MIB, bytesPerSecond) };
}

/** The rules by which stored data would move if `settings` were in force. */
export function rulesOf({ record }: Layout, { erasure, storageClasses }: ClassSettings): PlacementRules {
  return { erasure, storageClasses, isCodeSet: record?.reencoding?.started !== undefined };
}

function hasJob({ reencoding, storageClasses }: ClusterRecord): boolean {
  return (reencoding?.started ?? storageClasses) !== undefined;
}

/** The rate limit of the job, or without one that of repair. */
export function bytesPerSecondOf(layout: Layout): number {
  return jobOf(layout)?.bytesPerSecond ?? Math.max(MIB, layout.config.maintenance.bytesPerSecondMax);
}

export async function answerErasure(parts: ErasureAdminParts, request: Request): Promise<Reply> {
  const { layout, metadata, logger } = parts;
  requireUsedFields(request);
  await metadata.blobs.catchUp();
  if (request.action === 'set') await setCode(parts, request);
  else if (request.action !== undefined) await layout.change((record) => withJobChange(record, request));
  if (request.action !== undefined) logger.info('an operator changed the re-encoding job', { ...request });
  return reportOf(parts);
}

function requireUsedFields({ action, limit_mib_per_second: limit, ...ofSet }: Request): void {
  const [unused] = action === 'set' ? [] : Object.keys(ofSet);
  if (unused !== undefined) throw invalidRequest(`${unused} applies only to the action set.`);
  if (action === 'limit' && limit === undefined)
    throw invalidRequest('The action limit needs limit_mib_per_second.');
  if (action === undefined && limit !== undefined)
    throw invalidRequest('limit_mib_per_second needs an action.');
}

async function setCode(parts: ErasureAdminParts, request: Request): Promise<void> {
  const { layout, observe, clock } = parts;
  const code = requestedCode(request);
  const current = codeOf(layout.config.erasure);
  // Mistakes in the request are reported before the state of the cluster.
  const wanted = changedErasure(layout.config.erasure, code, request);
  const [observation, stored] = await Promise.all([
    observeWithRetry(observe),
    effectOf(parts, wanted, request),
  ]);
  const growth = stored.growth ?? overheadOf(code) / overheadOf(current);
  const standard = wantedLayout(layout.config);
  const target = { ...standard, ...code };
  const reason = refusalOf(observation, target, growth, request.force);
  if (reason !== undefined) throw invalidRequest(reason);
  requireTolerance(parts.ring, standard, target, request);
  // Stored objects may have more parity than new ones. A repeated job needs no second confirmation.
  if (!isSameCode(code, current) || layout.record?.reencoding?.started === undefined)
    requireForce(request, code, stored.parity);
  const started = new Date(clock.nowMs()).toISOString();
  await layout.change((record) => {
    const erasure = changedErasure(record.erasure, code, request);
    const kept = isSameCode(code, codeOf(record.erasure)) ? record.reencoding?.started : undefined;
    return withJobChange(withCode(record, erasure, kept ?? started, 'operator'), request);
  });
}

/** How the stored shards would grow, if that is known, and the highest parity that would be replaced. */
async function effectOf(
  { layout, survey }: ErasureAdminParts,
  erasure: Config['erasure'],
  { force }: Request,
): Promise<{ readonly growth: Growth | undefined; readonly parity: number }> {
  const rules = { erasure, storageClasses: layout.config.storageClasses, isCodeSet: true };
  const census = await survey.recent('decision');
  const moves = census?.movesTo(rules, undefined);
  // If no object has to be re-encoded, no room is needed.
  if (moves !== undefined && census?.isComplete === true)
    return { growth: moves.objects === 0 ? 0 : { addedBytes: moves.growthBytes }, parity: moves.parity };
  if (force === true || !knowsClasses(rules)) return { growth: undefined, parity: moves?.parity ?? 0 };
  throw invalidRequest(
    'The stored objects are still being counted, so it is not known whether some would lose parity. Repeat the command later, or add --force.',
  );
}

/** A busy node can miss one request, which is no reason to refuse the operator. */
export async function observeWithRetry(observe: () => Promise<Observation>): Promise<Observation> {
  const observation = await observe();
  const isComplete = [...observation.reports].every(
    ([node, status]) => status !== undefined || !observation.ring.members.has(node),
  );
  return isComplete ? observation : observe();
}

export function requestedCode({ data_shards: k, parity_shards: m }: CodeRequest): BlobLayout {
  if (k === undefined || m === undefined)
    throw invalidRequest('The action set needs data_shards and parity_shards.');
  if (k + m > SHARDS_MAX)
    throw invalidRequest(`RS ${k}+${m} has more than ${SHARDS_MAX} shards. Choose a narrower code.`);
  if (m === 0 && k > 1)
    throw invalidRequest(
      `With RS ${k}+0 one lost disk would lose everything. Use at least one parity shard, or 1+0.`,
    );
  return { k, m };
}

/** Throws if the write floor does not fit the code, or if the parity falls without `force`. */
export function changedErasure(
  before: Config['erasure'],
  code: BlobLayout,
  request: CodeRequest,
): Config['erasure'] {
  const { degradedWrites } = before;
  const { k, m } = code;
  const kept = isSameCode(code, codeOf(before)) ? before.writeFloor : undefined;
  const writeFloor = request.write_floor ?? kept ?? defaultWriteFloor(k, m, degradedWrites);
  if (!degradedWrites && writeFloor !== k + m)
    throw invalidRequest(
      `The cluster has degraded_writes = false, so the write floor must be ${k + m}. Omit it.`,
    );
  if (writeFloor < k || writeFloor > k + m)
    throw invalidRequest(
      `The write floor of RS ${codeName(code)} must be from ${k} to ${k + m}, not ${writeFloor}.`,
    );
  requireForce(request, code, before.parityShards);
  return { dataShards: k, parityShards: m, writeFloor, degradedWrites };
}

export function requireForce({ force }: CodeRequest, code: BlobLayout, parity: number): void {
  if (code.m >= parity || force === true) return;
  const cause = `RS ${codeName(code)} lowers the parity from ${parity} to ${code.m}, so objects survive fewer failures`;
  throw invalidRequest(`${cause}. Repeat the command with --force to accept that.`);
}

/** A code that is wider than the cluster puts several shards on one machine, so more parity may be worse. */
export function requireTolerance(
  ring: PlacementRing,
  current: BlobLayout,
  code: BlobLayout,
  { force }: CodeRequest,
): void {
  const before = ring.poolOf(current).nodeFailures(current);
  const after = ring.poolOf(code).nodeFailures(code);
  if (after >= before || force === true) return;
  const cause = `RS ${codeName(code)} puts several shards of an object on one machine, so the machines that may fail fall from ${before} to ${after}`;
  throw invalidRequest(`${cause}. Add machines, or repeat the command with --force to accept that.`);
}

/** `set` and `resume` end a pause. */
function withJobChange(
  record: ClusterRecord,
  { action, limit_mib_per_second: limit }: Request,
): ClusterRecord {
  if (!hasJob(record))
    throw invalidRequest('No re-encoding has been started. Start one with predastore rs set K+M.');
  const reencoding = {
    ...record.reencoding,
    ...(action !== 'limit' && { paused: action === 'pause' }),
    ...(limit !== undefined && { bytesPerSecond: Math.round(limit * MIB) }),
  };
  return { ...record, reencoding };
}

async function reportOf(parts: ErasureAdminParts): Promise<Reply> {
  const { layout, reencoder, survey } = parts;
  await Promise.all([survey.recent('report'), reencoder.refresh()]);
  const { census } = survey;
  const standard = wantedLayout(layout.config);
  const job = jobOf(layout);
  const started = layout.record?.reencoding?.started;
  const { blobs, bytes, failures } = reencoder.totals;
  const codes = census?.isComplete === true ? census.codes : undefined;
  return {
    node_id: String(layout.self),
    data_shards: standard.k,
    parity_shards: standard.m,
    write_floor: standard.floor,
    node_failures_tolerated: parts.ring.poolOf(standard).nodeFailures(standard),
    ...(codes && {
      codes: codes.map(({ k, m, fullCopy, ...amount }) => ({
        data_shards: k,
        parity_shards: m,
        ...(fullCopy && { full_copy: true }),
        ...amount,
      })),
    }),
    ...reencoder.status(),
    ...(started !== undefined && { started }),
    ...(job && { limit_mib_per_second: job.bytesPerSecond / MIB }),
    reencoded_blobs: blobs,
    reencoded_bytes: bytes,
    failures,
  };
}

function overheadOf({ k, m }: BlobLayout): number {
  return (k + m) / k;
}
