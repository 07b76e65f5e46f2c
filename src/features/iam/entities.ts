// What roles, users and OIDC providers have in common: how they are found, created, changed, listed and
// tagged.
//
// Invariants:
//   1. Only a record with the field `iam` is changed. The others belong to the operators.
//   2. A creation checks its caller and the limits again after its commit, so neither loses a race.

import { IAM_TAGS_MAX, type IamTag } from '../../contracts/iam.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import type { Administrator } from './administrator.ts';

const DEFAULT_PAGE_ENTRIES = 100;
/** A page fits into one message. */
const PAGE_CHARACTERS_MAX = 256 * 1024;

export interface Entity {
  readonly iam?: { readonly tags: readonly IamTag[] };
}

export type TenantOwned<Stored extends Entity> = Stored & { readonly iam: NonNullable<Stored['iam']> };

/** One name in the caller's account, and the record that it may have. */
export interface Slot<Stored extends Entity> {
  /** For messages, such as `role with name backup`. */
  readonly title: string;
  /** From the view. */
  get(): Stored | undefined;
  /** Compare-and-set. `changed` may be called more than once, and may throw to refuse. */
  change(changed: (before: Stored | undefined) => Stored | undefined): Promise<void>;
}

export interface Limit {
  /** In the plural. */
  readonly noun: string;
  readonly accountMax: number;
  /** Tenants leave the rest of the cluster's limit to the operators. */
  readonly clusterMax: number;
  readonly inAccount: () => number;
  readonly inCluster: () => number;
}

export function existing<Stored extends Entity>(slot: Slot<Stored>): Stored {
  const record = slot.get();
  if (record === undefined) throw noSuchEntity(slot.title);
  return record;
}

export async function createEntity<Stored extends Entity & { readonly created: string }>(
  { iam, confirm }: Administrator,
  slot: Slot<Stored>,
  record: Stored,
  limit: Limit,
): Promise<void> {
  const isThis = (stored: Stored | undefined): boolean => JSON.stringify(stored) === JSON.stringify(record);
  if (slot.get() !== undefined) throw alreadyExists(slot.title);
  requireWithin(limit, 1);
  iam.requireCapacity();
  await slot.change((before) => {
    if (before === undefined) return record;
    throw alreadyExists(slot.title);
  });
  try {
    requireWithin(limit, 0);
    await confirm();
  } catch (error) {
    await slot.change((before) => (isThis(before) ? undefined : before));
    throw error;
  }
}

function requireWithin({ noun, accountMax, clusterMax, inAccount, inCluster }: Limit, added: number): void {
  if (inAccount() + added > accountMax)
    throw new S3Error('LimitExceeded', `An account can create ${accountMax} ${noun}. Delete one first.`);
  if (inCluster() + added > clusterMax)
    throw new S3Error('LimitExceeded', `The cluster has too many ${noun}. Ask its operator.`);
}

/** `changed` returns undefined to delete the record. */
export function changeEntity<Stored extends Entity>(
  slot: Slot<Stored>,
  changed: (before: TenantOwned<Stored>) => Stored | undefined,
): Promise<void> {
  return slot.change((before) => {
    if (before === undefined) throw noSuchEntity(slot.title);
    if (before.iam === undefined) throw ofOperator(slot.title);
    return changed(before as TenantOwned<Stored>);
  });
}

export function requireRootPath(path: string | undefined): void {
  if (path !== undefined && path !== '/')
    throw new S3Error('InvalidInput', 'Predastore supports only the path /. Leave Path out.');
}

export interface PageRequest {
  readonly PathPrefix?: string;
  readonly Marker?: string;
  readonly MaxItems?: number;
}

export type Page<Member extends string, Item> = Record<Member, readonly Item[]> & {
  readonly IsTruncated: boolean;
  readonly Marker?: string;
};

/** The reply of a listing, with the items under `member` and in the order of their names. */
export function pageOf<Member extends string, Item>(
  member: Member,
  items: readonly Item[],
  nameOf: (item: Item) => string,
  { PathPrefix = '/', Marker = '', MaxItems = DEFAULT_PAGE_ENTRIES }: PageRequest,
): Page<Member, Item> {
  // A marker is encoded, because the key of a tag may have any letter.
  const after = Buffer.from(Marker, 'base64url').toString('utf16le');
  const rest = items
    .filter((item) => PathPrefix === '/' && nameOf(item) > after)
    .sort((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1));
  let characters = 0;
  const page = rest
    .slice(0, MaxItems)
    .filter((item) => (characters += JSON.stringify(item).length) <= PAGE_CHARACTERS_MAX);
  const last = rest.length > page.length ? page.at(-1) : undefined;
  const next = last !== undefined && { Marker: Buffer.from(nameOf(last), 'utf16le').toString('base64url') };
  return { [member]: page, IsTruncated: last !== undefined, ...next } as Page<Member, Item>;
}

/** The reply of a listing of something that the store does not have, for an entity that must exist. */
export function emptyPage<Member extends string, Stored extends Entity>(
  member: Member,
  slot: Slot<Stored>,
): Page<Member, string> {
  existing(slot);
  return pageOf<Member, string>(member, [], String, {});
}

/** As at AWS, the keys of tags differ by more than their case. */
export function withTags(before: readonly IamTag[], added: readonly IamTag[] = []): readonly IamTag[] {
  const keys = added.map(({ Key }) => Key.toLowerCase());
  if (new Set(keys).size < keys.length)
    throw new S3Error('InvalidInput', 'Duplicate tag keys found. The keys of tags are case-insensitive.');
  if (keys.some((key) => key.startsWith('aws:')))
    throw new S3Error('InvalidInput', 'The key of a tag cannot begin with aws:. Choose another key.');
  const tags = [...withoutTags(before, keys), ...added];
  if (tags.length > IAM_TAGS_MAX)
    throw new S3Error('LimitExceeded', `The limit is ${IAM_TAGS_MAX} tags. Remove one first.`);
  return tags;
}

function withoutTags(tags: readonly IamTag[], keys: readonly string[]): readonly IamTag[] {
  const removed = new Set(keys.map((key) => key.toLowerCase()));
  return tags.filter(({ Key }) => !removed.has(Key.toLowerCase()));
}

/** Answers the operations that add tags and those that remove them. */
export async function changeTags<Stored extends Entity>(
  slot: Slot<Stored>,
  { Tags = [], TagKeys = [] }: { readonly Tags?: readonly IamTag[]; readonly TagKeys?: readonly string[] },
): Promise<Record<string, never>> {
  await changeEntity(slot, (before) => ({
    ...before,
    iam: { ...before.iam, tags: withTags(withoutTags(before.iam.tags, TagKeys), Tags) },
  }));
  return {};
}

export function listTags<Stored extends Entity>(
  slot: Slot<Stored>,
  request: PageRequest,
): Page<'Tags', IamTag> {
  return pageOf('Tags', existing(slot).iam?.tags ?? [], ({ Key }) => Key, request);
}

/** The member `Tags` of a description, which AWS omits if there are none. */
export function tagsOf({ iam }: Entity): { readonly Tags?: readonly IamTag[] } {
  return iam === undefined || iam.tags.length === 0 ? {} : { Tags: iam.tags };
}

export function noSuchEntity(title: string): S3Error {
  return new S3Error('NoSuchEntity', `The ${title} cannot be found.`);
}

export function alreadyExists(title: string): S3Error {
  return new S3Error('EntityAlreadyExists', `The ${title} already exists.`);
}

export function ofOperator(title: string): S3Error {
  return new S3Error(
    'UnmodifiableEntity',
    `An operator manages the ${title}. Ask the operator to change it.`,
  );
}
