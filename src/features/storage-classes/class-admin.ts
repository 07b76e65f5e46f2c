// Answers `s3.admin.storageclasses`. The definitions are part of the cluster record, so one commit changes
// them for all nodes. The re-encoder and the lifecycle rules follow that record, and move the data.
//
// Invariants:
//   1. A request that is refused changes nothing.
//   2. Stored data moves only after a request whose reply says how much.

import { isDeepStrictEqual } from 'node:util';
import { sumOf } from '../../base/core/amounts.ts';
import type { Logger } from '../../base/platform/log.ts';
import { refusalOf, silentNodesOf } from '../../cluster/reencoding/cluster-checks.ts';
import {
  observeWithRetry,
  requireForce,
  requireTolerance,
  rulesOf,
} from '../../cluster/reencoding/erasure-admin.ts';
import type { ClusterRecord } from '../../contracts/cluster-record.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import {
  STORAGE_CLASS_DEFAULT,
  STORAGE_CLASSES,
  type ClassSettings,
  type StorageClassName,
} from '../../contracts/storage-classes.ts';
import type { Amount, Census, ClassMoves } from '../../objects/survey/census.ts';
import { currentBucket, storeSetting } from '../../s3/service/bucket-settings.ts';
import type { FeatureContext } from '../feature.ts';
import { wantedLayout, classLayoutsOf, type WantedLayout } from '../../storage/placement/wanted-layout.ts';
import { definitionOf, withApplied, withDefinition, withoutDefinition } from './definitions.ts';

type Request = RequestOf<'AdminStorageClasses'>;
type Reply = ReplyOf<'AdminStorageClasses'>;
type Outcome = Pick<Reply, 'change' | 'default_class'>;

export interface ClassAdminParts extends Pick<
  FeatureContext,
  'layout' | 'reencoding' | 'metadata' | 'ring' | 'buckets'
> {
  /** Undefined while it is counted. */
  readonly transitionsInto: (name: StorageClassName) => Promise<Census | undefined>;
  readonly logger: Logger;
}

const FIELDS: Readonly<Record<NonNullable<Request['action']> | 'list', readonly string[]>> = {
  list: [],
  set: ['name', 'kind', 'data_shards', 'parity_shards', 'overflow', 'force'],
  apply: ['name'],
  remove: ['name', 'apply', 'force'],
  default: ['name', 'bucket'],
};

export async function answerClasses(parts: ClassAdminParts, request: Request): Promise<Reply> {
  const { action = 'list', ...fields } = request;
  const unused = Object.keys(fields).find((field) => !FIELDS[action].includes(field));
  if (unused !== undefined) throw invalidRequest(`${unused} does not apply to the action ${action}.`);
  await parts.metadata.blobs.catchUp();
  const outcome = await act(parts, request);
  const [classes, reencoding] = await Promise.all([
    Promise.all(classLayoutsOf(parts.layout.config).map((layout) => entryOf(parts, layout))),
    parts.reencoding.progress(),
  ]);
  return { classes, ...outcome, ...(reencoding && { reencoding }) };
}

async function act(parts: ClassAdminParts, request: Request): Promise<Outcome> {
  const { action, name } = request;
  if (action === undefined) return {};
  if (action === 'default') return { default_class: await bucketDefault(parts, request) };
  if (name === undefined) throw invalidRequest(`The action ${action} needs name.`);
  if (action === 'apply') return { change: await apply(parts, name) };
  if (action === 'remove') return { change: await remove(parts, name, request) };
  await define(parts, name, request);
  return {};
}

async function define(parts: ClassAdminParts, name: StorageClassName, request: Request): Promise<void> {
  const before = settingsOf(parts);
  const target = wantedLayout(withDefinition(before, name, request), name);
  const observation = await observeWithRetry(parts.reencoding.observe);
  const refusal = refusalOf(observation, target, 0, request.force);
  if (refusal !== undefined) throw invalidRequest(refusal);
  requireProtection(parts, wantedLayout(before, name), target, request);
  await commit(parts, before, request, (record) => withDefinition(record, name, request));
}

async function apply(parts: ClassAdminParts, name: StorageClassName): Promise<NonNullable<Reply['change']>> {
  const before = settingsOf(parts);
  const [moves, transitions] = await effectOfApplying(parts, name);
  if (moves === undefined || transitions === undefined) return { done: false };
  if (definitionOf(before, name).pending === true) {
    await requireRoom(parts, wantedLayout(before, name), [moves, transitions]);
    await commit(parts, before, { action: 'apply', name }, (record) => withApplied(record, name));
  }
  return { done: true, moves: amountOf(moves), transitions: amountOf(transitions) };
}

async function remove(
  parts: ClassAdminParts,
  name: StorageClassName,
  request: Request,
): Promise<NonNullable<Reply['change']>> {
  const before = settingsOf(parts);
  const after = withoutDefinition(before, name);
  const buckets = await parts.metadata.buckets.list();
  const user = buckets.find(
    ({ record }) => record.state === 'active' && record.settings?.storageClass === name,
  );
  if (user !== undefined) {
    const remedy = `Change that first with predastore bucket class ${user.record.name} STANDARD`;
    throw invalidRequest(`${name} is the default class of the bucket ${user.record.name}. ${remedy}.`);
  }
  const [moves] = await effectOf(parts, after, name, [await parts.reencoding.census()]);
  if (moves === undefined) return { done: false };
  if (moves.objects > 0) {
    if (request.apply !== true) return { done: false, moves: amountOf(moves) };
    requireProtection(parts, wantedLayout(before, name), wantedLayout(after, name), request);
    await requireRoom(parts, wantedLayout(after, name), [moves], request.force);
  }
  await commit(parts, before, request, (record) => withoutDefinition(record, name));
  return { done: true, moves: amountOf(moves) };
}

async function bucketDefault(parts: ClassAdminParts, request: Request): Promise<StorageClassName> {
  const { name } = request;
  if (request.bucket === undefined) throw invalidRequest('The action default needs bucket.');
  const bucket = await currentBucket(parts, request.bucket);
  if (name === undefined)
    return STORAGE_CLASSES.find((one) => one === bucket.settings?.storageClass) ?? STORAGE_CLASS_DEFAULT;
  const stored = name === STORAGE_CLASS_DEFAULT ? undefined : definitionOf(parts.layout.config, name).name;
  await storeSetting(parts, bucket, 'storageClass', stored);
  parts.logger.info('an operator changed the default storage class of a bucket', { ...request });
  return name;
}

/** The checks were made for `checked`, so they do not hold for a record that has changed since. */
async function commit(
  { layout, logger }: ClassAdminParts,
  checked: ClassSettings,
  request: Request,
  edit: (record: ClusterRecord) => ClusterRecord,
): Promise<void> {
  await layout.change((record) => {
    const { erasure, storageClasses } = record;
    const edited = edit(record);
    if (isDeepStrictEqual(edited, record) || isDeepStrictEqual({ erasure, storageClasses }, checked))
      return edited;
    throw new S3Error('OperationAborted', 'The storage classes have just changed. Repeat the command.');
  });
  logger.info('an operator changed a storage class', { ...request });
}

function settingsOf({ layout: { config } }: ClassAdminParts): ClassSettings {
  return { erasure: config.erasure, storageClasses: config.storageClasses };
}

function requireProtection(
  { ring }: ClassAdminParts,
  from: WantedLayout,
  to: WantedLayout,
  request: Request,
): void {
  requireForce(request, to, from.m);
  requireTolerance(ring, from, to, request);
}

async function requireRoom(
  { reencoding }: ClassAdminParts,
  target: WantedLayout,
  arriving: readonly ClassMoves[],
  force = false,
): Promise<void> {
  const observation = await observeWithRetry(reencoding.observe);
  // A lost node cannot be removed while a class needs its disks. The moves still wait until they have room.
  if (force && silentNodesOf(observation).length > 0) return;
  const addedBytes = sumOf(arriving, ({ growthBytes }) => growthBytes);
  const refusal = refusalOf(observation, target, addedBytes > 0 ? { addedBytes } : 0);
  if (refusal !== undefined) throw invalidRequest(refusal);
}

/** What would move at once, and what lifecycle rules would add. Each is undefined while it is counted. */
async function effectOfApplying(
  parts: ClassAdminParts,
  name: StorageClassName,
): Promise<readonly (ClassMoves | undefined)[]> {
  const counts = await Promise.all([parts.reencoding.census(), parts.transitionsInto(name)]);
  return effectOf(parts, withApplied(settingsOf(parts), name), name, counts);
}

/** The first of `counts` is the census of all stored data. */
async function effectOf(
  { layout, reencoding }: ClassAdminParts,
  settings: ClassSettings,
  name: StorageClassName,
  counts: readonly (Census | undefined)[],
): Promise<readonly (ClassMoves | undefined)[]> {
  const rules = rulesOf(layout, settings);
  const inPlace = counts[0]?.inPlaceOn(wantedLayout(rules, name), await reencoding.observe());
  return counts.map((census) => census?.movesTo(rules, name, inPlace));
}

function amountOf({ objects, bytes }: Amount): Amount {
  return { objects, bytes };
}

async function entryOf(parts: ClassAdminParts, layout: WantedLayout): Promise<Reply['classes'][number]> {
  const { name, diskKind: kind, k, m, overflow, pending = false } = layout;
  const entry = {
    name,
    ...(kind && { kind }),
    data_shards: k,
    parity_shards: m,
    ...(overflow && { overflow }),
    pending,
  };
  if (!pending) return entry;
  const [moves, transitions] = (await effectOfApplying(parts, name)).map((one) => one && amountOf(one));
  return { ...entry, ...(moves && { moves }), ...(transitions && { transitions }) };
}
