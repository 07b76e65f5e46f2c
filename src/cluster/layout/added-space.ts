// Settles the question of parity before a disk or a machine is added, so that no store spreads its objects
// without parity unless its operator has chosen that.
//
// Invariants:
//   1. A refusal changes nothing, and names the usable space and the option of each choice.
//   2. Of two choices that have not taken effect yet, the later one holds.

import { bytesText } from '../../base/core/amounts.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { Clock } from '../../base/platform/clock.ts';
import type { SpaceStat } from '../../base/platform/files.ts';
import { fullBytesOf, watermarksOn } from '../../base/platform/space-account.ts';
import type { ClusterRecord } from '../../contracts/cluster-record.ts';
import { invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import type { MemberTable } from '../../metadata/tables/member-table.ts';
import { codeName, codeOf, type BlobLayout } from '../../storage/placement/blob-layout.ts';
import {
  isSpread,
  parityOutlookOf,
  shrinkageOf,
  type AddedSpace,
  type ParityOutlook,
  type StoringNode,
} from '../../storage/placement/code-for-space.ts';
import { activeDisksOf, type SpaceReport } from '../../storage/placement/reported-space.ts';
import type { ClusterLayout } from './cluster-layout.ts';
import { hasAutomaticCode, withCode } from './code-choice.ts';

const CAUSES = {
  'too-full': 'The store lacks the room to give its objects parity',
  'nearly-full': 'With parity, the store would have little room left',
  unequal: 'The sizes differ so much that parity would leave much of the space unused',
};
const EITHER = 'Repeat the command with --parity or --no-parity.';

export interface AddedSpaceParts<Report extends SpaceReport = SpaceReport> {
  readonly layout: Pick<ClusterLayout, 'config' | 'record' | 'change'>;
  readonly members: Pick<MemberTable, 'cluster' | 'list' | 'ring'>;
  /** Asks the node now. Undefined: it does not answer. */
  readonly statusOf: (node: NodeId) => Promise<Report | undefined>;
  readonly clock: Clock;
}

export interface Addition {
  /** Undefined if nothing is added that could fail separately. */
  readonly place: (Omit<AddedSpace, 'bytes'> & { readonly space: SpaceStat | undefined }) | undefined;
  /** What the operator has asked for, if anything. */
  readonly parity: boolean | undefined;
  /** A joining machine stores `--no-parity` when it starts, so that a failed join chooses nothing. */
  readonly startsLater?: boolean;
}

/** Stores the choice, and resolves with a sentence for the operator if the store is about to get parity. */
export type RecordChoice = () => Promise<string | undefined>;

const NO_CHOICE: RecordChoice = () => Promise.resolve(undefined);

export class NoRoomForParity extends S3Error {
  constructor({ storedBytes, bytesWithParity, bytesWithoutParity }: ParityOutlook) {
    super(
      'InvalidRequest',
      `${CAUSES['too-full']}, so nothing was added. It holds ${bytesText(storedBytes)}, and ${bytesText(bytesWithParity)} would fit with parity. Delete objects, or run "predastore rs set 1+0", with which ${bytesText(bytesWithoutParity)} fit and the loss of any disk loses objects.`,
    );
  }
}

/** Changes nothing. Rejects with `InvalidRequest` if the operator has to choose, or has chosen in vain. */
export async function checkAddition(
  parts: AddedSpaceParts,
  { place, parity, startsLater }: Addition,
): Promise<RecordChoice> {
  const { layout, members } = parts;
  const code = codeOf(layout.config.erasure);
  if (code.m > 0 || !hasAutomaticCode(members)) {
    requireAgreement(code, parity);
    await requireRoomForMirror(parts, { place, parity });
    return NO_CHOICE;
  }
  if (parity === false) return () => wantNoParity(parts, startsLater === true);
  const outlook = place && (await outlookWith(parts, place, parity === true));
  if (outlook?.obstacle === 'too-full' || (outlook?.obstacle !== undefined && parity !== true))
    throw invalidRequest(`${CAUSES[outlook.obstacle]}, so nothing was changed. ${choicesOf(outlook)}`);
  return outlook === undefined && parity === undefined ? NO_CHOICE : () => wantParity(parts, outlook, parity);
}

/**
 * Like `checkAddition`, for what the variables of a container name. It cannot ask its operator, so they
 * count as `--parity` while the code is automatic. Rejects with `NoRoomForParity`.
 */
export async function checkUnattendedAddition(
  parts: AddedSpaceParts,
  place: Addition['place'],
): Promise<RecordChoice> {
  const { layout, members } = parts;
  const awaitsParity = layout.config.erasure.parityShards === 0 && hasAutomaticCode(members, layout.record);
  if (place === undefined || !awaitsParity) return NO_CHOICE;
  const outlook = await outlookWith(parts, place, true);
  if (outlook?.obstacle === 'too-full') throw new NoRoomForParity(outlook);
  return () => wantParity(parts, outlook);
}

async function wantParity(
  { layout, members }: AddedSpaceParts,
  outlook: ParityOutlook | undefined,
  parity?: boolean,
): Promise<string | undefined> {
  const changed = await layout.change((record) =>
    hasAutomaticCode(members, record) ? { ...record, wantsParity: true } : record,
  );
  if (!hasAutomaticCode(members, changed)) {
    // A code was chosen since the check.
    requireAgreement(codeOf(changed.erasure), parity);
    return undefined;
  }
  return (
    outlook &&
    `The store now gives its objects parity, with the code ${codeName(outlook.code)}, and about ${bytesText(outlook.bytesWithParity)} of objects fit. "predastore status --wait" waits until all have it.`
  );
}

async function wantNoParity(parts: AddedSpaceParts, startsLater: boolean): Promise<undefined> {
  if (startsLater) await parts.layout.change(({ wantsParity: _, ...record }) => record);
  else if (!(await declineParity(parts)))
    throw invalidRequest('The cluster has just got parity. Omit --no-parity.');
}

function requireAgreement(code: BlobLayout, parity: boolean | undefined): void {
  if (parity === undefined || parity === code.m > 0) return;
  throw invalidRequest(
    `The cluster has the erasure code ${codeName(code)}, which only "predastore rs set" changes. Omit ${parity ? '--parity' : '--no-parity'}.`,
  );
}

/** A further node takes no space away once the copies are on two nodes. */
async function requireRoomForMirror(parts: AddedSpaceParts, { place, parity }: Addition): Promise<void> {
  const { members } = parts;
  if (place?.host === undefined || place.space === undefined || parity === true) return;
  if (!hasAutomaticCode(members) || members.ring?.record.nodes.length !== 1) return;
  const nodes = await storingNodesOf(parts);
  if (nodes.some(({ status }) => status === undefined)) return;
  const shrinkage = shrinkageOf(nodes, { ...place, bytes: usableBytesOf(parts, place.space) });
  if (shrinkage === undefined) return;
  const { storedBytes, bytesBefore, bytesAfter } = shrinkage;
  throw invalidRequest(
    `This machine has little room for a copy of every object, so nothing was changed. The store holds ${bytesText(storedBytes)}, and ${bytesText(bytesAfter)} would fit instead of ${bytesText(bytesBefore)}. Name a larger disk with --data-dir, or repeat the command with --parity and then add disks to this machine.`,
  );
}

/** The members of the ring, each with the status that it reports now. */
export function storingNodesOf<Report extends SpaceReport>({
  members,
  statusOf,
}: Pick<AddedSpaceParts<Report>, 'members' | 'statusOf'>): Promise<readonly StoringNode<Report>[]> {
  const hosts = new Map(members.list().map(({ id, host }) => [id, host]));
  return Promise.all(
    (members.ring?.record.nodes ?? []).map(async ({ id, domain, disks, state }) => ({
      ...{ id, domain, disks, host: hosts.get(id) ?? '', isDraining: state !== 'active' },
      status: await statusOf(id),
    })),
  );
}

/** Undefined if there is nothing to ask, or the sizes are unknown and the operator wants parity anyway. */
async function outlookWith(
  parts: AddedSpaceParts,
  { space, ...place }: NonNullable<Addition['place']>,
  isWanted: boolean,
): Promise<ParityOutlook | undefined> {
  const nodes = await storingNodesOf(parts);
  // Several machines may join at once, and the first of them has settled the question.
  const isSettled = parts.members.cluster?.record.wantsParity === true && isSpread(nodes);
  const silent = nodes.find(({ status }) => status === undefined);
  if (space === undefined || silent !== undefined) {
    if (isWanted || isSettled) return undefined;
    throw invalidRequest(
      silent === undefined
        ? 'This machine has an earlier release, which cannot tell whether parity fits. Upgrade it first.'
        : `Node ${silent.id} does not answer, so it is not known whether parity fits. ${EITHER}`,
    );
  }
  // A disk may replace the only one, which has failed.
  if (place.host === undefined && nodes.every(({ status }) => activeDisksOf(status, undefined)?.length === 0))
    return undefined;
  return parityOutlookOf(nodes, { ...place, bytes: usableBytesOf(parts, space) });
}

function usableBytesOf({ layout }: AddedSpaceParts, { totalBytes, availableBytes }: SpaceStat): number {
  const reserveBytes = fullBytesOf(totalBytes, watermarksOn(totalBytes, layout.config.watermark).full);
  return Math.max(0, Math.floor(availableBytes - reserveBytes));
}

/** Ends the automatic choice with 1+0. Resolves with false, and changes nothing, if there is parity. */
async function declineParity(
  { layout, members, clock }: AddedSpaceParts,
  isOverruled: (record: ClusterRecord) => boolean = () => false,
): Promise<boolean> {
  const started = new Date(clock.nowMs()).toISOString();
  const changed = await layout.change((record) =>
    record.erasure.parityShards === 0 && hasAutomaticCode(members, record) && !isOverruled(record)
      ? withCode(record, record.erasure, started, 'operator')
      : record,
  );
  return changed.erasure.parityShards === 0 && !hasAutomaticCode(members, changed);
}

/**
 * Like `declineParity`, for the first start after `join --no-parity`. That join has removed `wantsParity`, so
 * the field comes from a later command.
 */
export function declineParityAtStart(parts: AddedSpaceParts): Promise<boolean> {
  return declineParity(parts, ({ wantsParity }) => wantsParity === true);
}

function choicesOf(outlook: ParityOutlook): string {
  const { code, storedBytes, bytesWithParity, bytesWithoutParity, obstacle } = outlook;
  return [
    `The store holds ${bytesText(storedBytes)}.`,
    `With --parity (code ${codeName(code)}), ${bytesText(bytesWithParity)} of objects fit, and they survive the loss of one disk or machine.`,
    `With --no-parity (code 1+0), ${bytesText(bytesWithoutParity)} fit, and the loss of any disk loses objects.`,
    obstacle === 'too-full' ? 'Repeat the command with --no-parity, or delete objects first.' : EITHER,
  ].join(' ');
}
