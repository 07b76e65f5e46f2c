// Copies one version or delete marker, under the id that version-ids.ts chose for it.
//
// Versions are only added. The exception is the `null` version, which the source can replace. A lost
// version is sent again under its id, and the node gives it the new bytes.

import { compareVersionIds, composeVersionId, NULL_VERSION } from '../../../../base/core/ids.ts';
import { systemClock } from '../../../../base/platform/clock.ts';
import {
  changedHere,
  DIFFERS,
  knownCopy,
  MISSING,
  type CopierParts,
  type Outcome,
  type Plan,
  type PlanParts,
} from './copier.ts';
import { SourceError } from './failures.ts';
import type { CopiedVersion, Journal } from './journal.ts';
import type { ListedEntry } from './listed-entries.ts';
import type { Local, LocalKey } from './local-listing.ts';
import { sendObject } from './send-object.ts';
import { openObject } from './source-object.ts';
import type { Target } from './target.ts';
import { uniquePartOf, type SourceVersion } from './version-ids.ts';

interface State {
  /** The id that the version has here, or will get. */
  readonly id: string;
  /** The version here that has the same id. */
  readonly here: Local | undefined;
  readonly known: CopiedVersion | undefined;
  readonly isCopied: boolean;
}

export async function copyVersion(
  parts: CopierParts,
  target: Target,
  version: SourceVersion,
  local: LocalKey,
): Promise<Outcome> {
  const { journal } = parts;
  const state = await stateOf(journal, target, version, local);
  const hiding = versionToCover(parts, target, version, { state, local });
  const note = (id: string, localEtag: string, dropsChecksum = false): Promise<void> => {
    const { key, etag, timeMs } = version;
    return journal.noteVersion(target.bucket, key, nameOf(version, id), {
      id,
      etag,
      timeMs,
      localEtag,
      dropsChecksum,
    });
  };
  const isInPlace = state.isCopied && hiding === undefined;
  if (state.here !== undefined && isInPlace && !(await parts.losses.isLost(state.here))) {
    const dropsChecksum = hasDroppedChecksum(state);
    await note(state.id, state.here.etag, dropsChecksum);
    return { kind: 'unchanged', versionId: state.here.versionId, dropsChecksum };
  }
  const place = hiding === undefined ? { id: state.id, timeMs: version.timeMs } : placeAbove(hiding, version);
  const replaced = isInPlace ? undefined : nullVersionOf(version, state);
  if (replaced !== undefined && !mayReplace(parts, target, version, replaced)) throw changedHere();
  const outcome = await write(parts, target, version, { ...place, replacesNull: replaced !== undefined });
  await (outcome.kind === 'copied'
    ? note(place.id, outcome.localEtag, outcome.dropsChecksum)
    : note(place.id, ''));
  return outcome;
}

function nullVersionOf({ versionId }: SourceVersion, { here }: State): Local | undefined {
  return versionId === NULL_VERSION ? here : undefined;
}

/** What `copyVersion` would do, if anything. Like that, it notes that the source still lists the version. */
export async function planVersion(
  parts: PlanParts,
  target: Pick<Target, 'bucket'>,
  version: SourceVersion,
  local: LocalKey,
): Promise<Plan | undefined> {
  const { journal } = parts;
  const state = await stateOf(journal, target, version, local);
  const { id, here } = state;
  const isSettled = state.isCopied && versionToCover(parts, target, version, { state, local }) === undefined;
  let plan: Plan = 'copy';
  if (here !== undefined && version.versionId === NULL_VERSION)
    plan = mayReplace(parts, target, version, here) ? 'replace' : 'keep';
  const { key, etag, timeMs } = version;
  await journal.noteVersion(target.bucket, key, nameOf(version, id), {
    id,
    etag,
    timeMs,
    localEtag: here?.etag ?? '',
  });
  if (!isSettled) return plan;
  return (await parts.losses.lossOf(here)) === 'lost' ? 'replace' : undefined;
}

/** Compares the listings of both sides. Returns undefined if they agree, and the copy can be read. */
export async function versionDifference(
  { journal, losses }: Pick<PlanParts, 'journal' | 'losses'>,
  target: Target,
  version: SourceVersion,
  local: LocalKey,
): Promise<string | undefined> {
  const { here, isCopied } = await stateOf(journal, target, version, local);
  if (here === undefined) return MISSING;
  const problem = isCopied ? await losses.problemOf(here) : DIFFERS;
  if (problem !== undefined) return problem;
  const { current } = local;
  if (!version.isLatest || current === undefined) return undefined;
  if (current.versionId === here.versionId || hasSameContent(current, version)) return undefined;
  return isImported(journal, target, current)
    ? 'a version that the source has deleted is current here; --delete removes it'
    : 'a version that was written here is current; --overwrite makes that of the source current';
}

/** Whether the current version here is a copy of what the source serves, or like that is no object. */
export function servesAlike(
  journal: Journal,
  { bucket }: Target,
  served: ListedEntry | undefined,
  { current }: LocalKey,
): boolean {
  if (current === undefined || current.isMarker) return served === undefined;
  const known = journal.version(bucket, current.key, current.versionId);
  const etag = known?.localEtag === current.etag ? known.etag : current.etag;
  return served?.etag === etag && served.sizeBytes === current.sizeBytes;
}

export async function hasCopy(
  journal: Journal,
  target: Target,
  version: SourceVersion,
  local: LocalKey,
): Promise<boolean> {
  return (await stateOf(journal, target, version, local)).isCopied;
}

async function stateOf(
  journal: Journal,
  { bucket }: Pick<Target, 'bucket'>,
  version: SourceVersion,
  local: LocalKey,
): Promise<State> {
  const isNull = version.versionId === NULL_VERSION;
  const known = journal.version(bucket, version.key, nameOf(version, version.id));
  const isKnown = known?.etag === version.etag && known.timeMs === version.timeMs;
  const id = known !== undefined && (isKnown || !isNull) ? known.id : version.id;
  const here = await local.find(nameOf(version, id));
  const fits = here?.isMarker === version.isMarker && here.sizeBytes === version.sizeBytes;
  if (!fits || !isNull) return { id, here, known, isCopied: fits };
  const isCopied = describes(journal, known, here) ? isKnown : here.timeMs === version.timeMs;
  return { id, here, known, isCopied };
}

/** After a recovery, the version here may be an earlier copy that has only the same bytes. */
function describes(journal: Journal, known: CopiedVersion | undefined, here: Local): boolean {
  return known?.localEtag === here.etag && !journal.predatesRecovery(known);
}

function hasDroppedChecksum({ known }: State): boolean {
  return known?.dropsChecksum === true;
}

/** The name by which clients know the version here. */
function nameOf({ versionId }: SourceVersion, id: string): string {
  return versionId === NULL_VERSION ? NULL_VERSION : id;
}

/** An imported version that the source has deleted since is a matter for --delete. */
function versionToCover(
  { journal, overwrites }: PlanParts,
  target: Pick<Target, 'bucket'>,
  version: SourceVersion,
  { state, local }: { readonly state: State; readonly local: LocalKey },
): Local | undefined {
  const hiding = overwrites ? hidingVersion(version, state, local) : undefined;
  return hiding !== undefined && isImported(journal, target, hiding) ? undefined : hiding;
}

/** The version here that stays current although `version` is current at the source. */
function hidingVersion(version: SourceVersion, { id }: State, { current }: LocalKey): Local | undefined {
  if (!version.isLatest || current === undefined || hasSameContent(current, version)) return undefined;
  if (current.versionId === nameOf(version, id)) return undefined;
  const isAbove =
    current.versionId === NULL_VERSION
      ? current.timeMs > version.timeMs
      : compareVersionIds(current.versionId, id) > 0;
  return isAbove ? current : undefined;
}

function hasSameContent(here: Local, version: SourceVersion): boolean {
  return here.isMarker === version.isMarker && here.etag === version.etag;
}

/** Whether the journal has this version, object or delete marker as a copy. */
export function isImported(journal: Journal, target: Pick<Target, 'bucket'>, here: Local): boolean {
  if (journal.version(target.bucket, here.key, here.versionId)?.localEtag === here.etag) return true;
  // An earlier import copied the key before the bucket had versions.
  return here.versionId === NULL_VERSION && knownCopy(journal, target, here) !== undefined;
}

function mayReplace(
  parts: PlanParts,
  target: Pick<Target, 'bucket'>,
  version: SourceVersion,
  here: Local,
): boolean {
  return parts.overwrites || hasSameContent(here, version) || isImported(parts.journal, target, here);
}

interface Place {
  readonly id: string;
  readonly timeMs: number;
}

/** It is dated now, because lifecycle rules count the age of the version below it from that time. */
function placeAbove({ versionId, timeMs: belowMs }: Local, version: SourceVersion): Place {
  const timeMs = Math.max(systemClock.nowMs(), belowMs + 1);
  const below = versionId === NULL_VERSION ? undefined : versionId;
  return { id: composeVersionId(timeMs, uniquePartOf(version.id), below), timeMs };
}

async function write(
  parts: CopierParts,
  target: Target,
  entry: SourceVersion,
  { id, timeMs, replacesNull }: Place & { readonly replacesNull: boolean },
): Promise<Outcome> {
  const { store, bucket } = target;
  const object = { Bucket: bucket, Key: entry.key };
  const placement = {
    ImportedAs: entry.versionId === NULL_VERSION ? 'null-version' : 'version',
    ReplicaVersionId: id,
    ReplicaModified: new Date(timeMs).toISOString(),
  } as const;
  // Opened first, so that nothing is deleted for a version that cannot be read.
  const found = entry.isMarker ? undefined : await openObject(parts.source, target, entry);
  try {
    if (entry.versionId === undefined && found !== undefined && found.etag !== entry.etag)
      throw new SourceError(404, 'NoSuchVersion', 'the source serves another version by now');
    if (replacesNull) await store.deleteObject({ ...object, VersionId: NULL_VERSION });
  } catch (error) {
    found?.answer.destroy();
    throw error;
  }
  if (found !== undefined) return sendObject(parts, { target, entry, found, placement });
  await store.deleteObject({ ...object, ...placement });
  return { kind: 'marker' };
}
