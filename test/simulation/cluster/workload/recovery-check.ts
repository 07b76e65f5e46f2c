// Checks what docs/reference/recovered-data.md promises when the metadata goes back to a backup or an old view.
// It compares three listings: at the backup, before the loss, and after the recovery. The audit reads the
// bytes of every version that is listed.
//
// Invariants:
//   1. A group of keys that no client has tried to change since the backup continues its history.
//   2. No content and no bucket returns that was deleted or replaced before the backup.
//   3. A version of the backup that existed until the loss remains.
//   4. So does a later acknowledged upload, with its lock. Only if another write may have replaced it, or if it
//      is a multipart upload, may the report name its key instead. A reopened upload can be completed. It
//      has the newest content of each part, so a client that has sent two at once sends its choice again.
//      This does not apply if the shards go back together with the metadata.

import type { OperationName } from '../../../../src/contracts/operations.ts';
import type { Bucket } from './bucket.ts';
import { isDefinite } from './caller.ts';
import type { KeyGroup } from './key-group.ts';
import { NULL_ID, type KeyEvent, type ListedKey, type Write } from './key-model.ts';
import { ABSENCES, listVersionPage, readObject } from './reads.ts';
import { Retries } from './retries.ts';
import { sizeOfPart, type Upload } from './upload.ts';
import type { Place, Request, World } from './world.ts';

const TIMEOUT_MS = 120_000;
const NO_VERSIONS = { objects: [], markers: [], latest: undefined };

/** By `bucket/key`. */
type Listing = ReadonlyMap<string, Pick<ListedKey, 'objects' | 'markers' | 'latest'>>;
type Version = ListedKey['objects'][number];

const pathOf = ({ bucket, key }: Omit<Place, 'group'>): string => `${bucket.name}/${key}`;
const versionsAt = (listing: Listing, place: Place) => listing.get(pathOf(place)) ?? NO_VERSIONS;
const has = (listing: Listing, place: Place, [id, size]: Version): boolean =>
  versionsAt(listing, place).objects.some((other) => other[0] === id && other[1] === size);
/** A lifecycle rule deletes these at any time. */
const expires = ({ prefix }: KeyGroup): boolean => prefix.startsWith('expiring-');

export class RecoveryCheck {
  readonly #world: World;
  readonly #retries: Retries;
  #backupAt = 0;
  #listedAt = 0;
  #beforeLag: Listing = new Map();
  #atBackup: Listing = new Map();
  #atLoss: Listing = new Map();
  #buckets: readonly Bucket[] = [];
  #keepsShards = true;

  constructor(world: World) {
    this.#world = world;
    this.#retries = new Retries(world, TIMEOUT_MS);
  }

  get hasBackup(): boolean {
    return this.#backupAt > 0;
  }

  /** Call it when the clients have paused. A saved view may lack what a lifecycle rule deletes after that. */
  async listBeforeLag(): Promise<void> {
    this.#beforeLag = await this.#list();
  }

  /** Call it while the clients are paused, before the backup is taken. */
  async noteBackup({ keepsShards }: { readonly keepsShards: boolean }): Promise<void> {
    this.#keepsShards = keepsShards;
    this.#atBackup = await this.#list();
    this.#backupAt = this.#world.caller.now();
  }

  /** Call it while the clients are paused, before the metadata is lost. They may then write until the loss. */
  async listBeforeLoss(): Promise<void> {
    this.#atLoss = await this.#list();
    this.#listedAt = this.#world.caller.now();
  }

  /** Call it while the clients are paused, after the loss. They go on in new buckets. */
  noteLoss(): void {
    const world = this.#world;
    this.#buckets = [...world.buckets];
    world.endHistories(this.#backupAt, (group) => !expires(group) && this.#doubtful(group).length === 0);
  }

  /** `named` has the `bucket/key` of all that the reports of the recovery list as lost or in doubt. */
  async check(named: ReadonlySet<string>): Promise<void> {
    if (this.#buckets.length === 0) return;
    const recovered = await this.#list();
    for (const bucket of this.#buckets) {
      if (bucket.gone !== undefined) await this.#checkDeleted(bucket);
      for (const group of bucket.gone === undefined ? bucket.groups.values() : [])
        for (const key of group.keys) await this.#checkKey({ bucket, group, key }, recovered, named);
    }
  }

  /** Completes the multipart uploads again that the recovery has reopened, and reads their objects. */
  async completeUploads(): Promise<void> {
    const world = this.#world;
    for (const upload of this.#keepsShards ? world.uploads : []) {
      const { bucket, group, key, completion } = upload;
      if (completion === undefined || completion.endedAt < this.#backupAt || expires(group)) continue;
      // At a key with other writes, the object would replace one that the other checks expect.
      if (!this.#buckets.includes(bucket) || bucket.gone !== undefined || group.attempts.length > 1) continue;
      const refusal = await this.#complete(upload);
      if (refusal === 'QuotaExceeded') continue;
      const head = await this.#insist(upload, 'HeadObject', { Key: key }, ABSENCES);
      if (head?.reply === undefined) this.#report(upload, `is neither an object nor an upload (${refusal})`);
      else await this.#retries.until(`reading ${pathOf(upload)}`, () => readObject(world, upload), group);
    }
  }

  /** The operator has aborted these uploads, of which a client may have begun one between two recoveries. */
  async noteAborted(ids: readonly string[]): Promise<void> {
    const now = this.#world.caller.now();
    for (const { isOpen } of this.#world.uploads.filter(({ id }) => ids.includes(id)))
      await isOpen.change(false, now, async () => ({ endedAt: now, mayHaveApplied: true }));
  }

  /** Returns the refusal, if any. */
  async #complete(upload: Upload): Promise<string | undefined> {
    const name = { Key: upload.key, UploadId: upload.id };
    const { Parts } = upload.completion!;
    const request = { ...name, MultipartUpload: { Parts } };
    const complete = async () =>
      (await this.#insist(upload, 'CompleteMultipartUpload', request, 'any'))?.refusal;
    const refusal = await complete();
    if (refusal !== 'InvalidPart') return refusal;
    for (const { PartNumber, ETag } of Parts) {
      const { size } = upload.parts.find(({ number, etag }) => number === PartNumber && etag === ETag)!;
      if (!sizeOfPart(upload, PartNumber).isContested(size)) continue;
      const body = this.#world.contents.bytesOf(size);
      const answer = await this.#insist({ ...upload, body }, 'UploadPart', { ...name, PartNumber }, 'any');
      if (answer?.refusal !== undefined) return answer.refusal;
    }
    return complete();
  }

  /** The attempts that the backup does not decide: later ones, and writes that may have left only shards. */
  #doubtful({ attempts, changes }: KeyGroup): readonly KeyEvent[] {
    const hasSucceeded = ({ beganAt }: KeyEvent): boolean =>
      changes.some(
        (one) => one.beganAt === beganAt && one.endedAt < Infinity && !('isRefused' in one.action),
      );
    return attempts.filter(
      (attempt) =>
        attempt.beganAt > this.#backupAt || (attempt.action.kind === 'write' && !hasSucceeded(attempt)),
    );
  }

  async #checkDeleted(bucket: Bucket): Promise<void> {
    if (bucket.gone!.endedAt > this.#backupAt) return;
    const answer = await this.#insist({ bucket }, 'ListObjectsV2', {}, []);
    if (answer?.reply !== undefined)
      this.#world.report(answer, `${bucket.name} has returned, although it was deleted before the backup`);
  }

  async #checkKey(place: Place, recovered: Listing, named: ReadonlySet<string>): Promise<void> {
    const { group, key } = place;
    const doubtful = this.#doubtful(group).map(({ action }) => action);
    const isRenamed = doubtful.some(({ kind }) => kind === 'rename');
    const writes = doubtful.filter(
      (one): one is Write => one.kind === 'write' && (isRenamed || one.key === key),
    );
    const listings = expires(group) ? [this.#beforeLag, this.#atBackup] : [this.#atBackup];
    const wasInBackup = (version: Version): boolean =>
      (isRenamed ? group.keys : [key]).some((one) =>
        listings.some((listing) => has(listing, { ...place, key: one }, version)),
      );
    for (const [id, size] of versionsAt(recovered, place).objects)
      if (!wasInBackup([id, size]) && !writes.some((write) => write.size === size))
        this.#report(place, `has ${size} bytes again, which were deleted or replaced before the backup`);
    if (expires(group)) return;
    const mayBeReplaced = (id: string): boolean => id === NULL_ID && (writes.length > 0 || isRenamed);
    const isListed = group.attempts.every(({ beganAt }) => beganAt < this.#listedAt);
    if (isListed) this.#checkMarkers(place, recovered);
    for (const version of isListed ? versionsAt(this.#atLoss, place).objects : soleVersionOf(place)) {
      const [id, size] = version;
      if (!has(this.#atBackup, place, version)) await this.#checkLater(place, version, { recovered, named });
      else if (!has(recovered, place, version) && !mayBeReplaced(id))
        this.#report(place, `has lost the version ${id} of ${size} bytes, which the backup had`);
    }
  }

  #checkMarkers(place: Place, recovered: Listing): void {
    for (const id of versionsAt(this.#atLoss, place).markers) {
      const isIn = (listing: Listing): boolean =>
        versionsAt(listing, place).markers.some((one) => one === id);
      if (id !== NULL_ID && isIn(this.#atBackup) && !isIn(recovered))
        this.#report(place, `has lost the marker ${id}`);
    }
  }

  async #checkLater(
    place: Place,
    [id, size]: Version,
    { recovered, named }: { readonly recovered: Listing; readonly named: ReadonlySet<string> },
  ): Promise<void> {
    const event = uploadOf(place, [id, size]);
    if (!this.#keepsShards || event === undefined || event.beganAt < this.#backupAt) return;
    const [write, rivals] = [event.action as Write, rivalsOf(place, event)];
    const isCertain = write.how === 'upload' && (id !== NULL_ID || rivals.length === 0);
    const { objects, latest } = versionsAt(recovered, place);
    // A write that another one has overtaken gets its final id in the commit, so its shards have another.
    const [keptId] = objects
      .filter((other) => other[1] === size)
      .map(([other]) => other)
      .slice(-1);
    if (keptId === undefined) {
      if (isCertain || !named.has(pathOf(place)))
        this.#report(place, `has lost the version ${id} of ${size} bytes from ${event.by}`);
      return;
    }
    if (isCertain && rivals.length === 0 && keptId !== latest)
      this.#report(place, `has an earlier current version than that from ${event.by}`);
    await this.#checkLock(place, { ...write, id: keptId }, rivals);
  }

  async #checkLock(place: Place, { id, hold, retention }: Write, rivals: readonly KeyEvent[]): Promise<void> {
    if ((!hold && !retention) || rivals.some(({ action }) => action.kind === 'revise')) return;
    const head = {
      ...(await this.#insist(place, 'HeadObject', { Key: place.key, VersionId: id }, []))?.reply,
    };
    if ((hold && head.ObjectLockLegalHoldStatus !== 'ON') || (retention && head.ObjectLockMode !== retention))
      this.#report(place, `has lost the lock of the version ${id}`);
  }

  #insist<Name extends OperationName>(
    { bucket, group, body }: Pick<Place, 'bucket'> & Partial<Place> & { readonly body?: Buffer },
    name: Name,
    request: Omit<Request<Name>, 'Bucket'>,
    expects: readonly string[] | 'any',
  ) {
    const ask = async () => {
      const answer = await this.#world.askIn(bucket, name, request, { group, expects, body });
      return isDefinite(answer) && answer;
    };
    return this.#retries.until(`${name} in ${bucket.name}`, ask, group);
  }

  #report(place: Place, problem: string): void {
    this.#world.report({ by: 'the recovery' }, `${pathOf(place)} ${problem}`, place.group);
  }

  async #list(): Promise<Listing> {
    const world = this.#world;
    const listing = new Map<string, ListedKey>();
    for (const bucket of world.buckets.filter(({ gone }) => gone === undefined)) {
      const keys = await this.#retries.pages(bucket.name, (after) =>
        listVersionPage(world, bucket, { after }),
      );
      for (const listed of keys) listing.set(pathOf({ bucket, key: listed.key }), listed);
    }
    return listing;
  }
}

/** The version that the key must have, if the only change of its group is an acknowledged write. */
function soleVersionOf({ group: { attempts, changes }, key }: Place): readonly Version[] {
  return (attempts.length === 1 ? changes : []).flatMap(({ action }) =>
    action.kind === 'write' && action.key === key && action.id !== undefined
      ? [[action.id, action.size] as const]
      : [],
  );
}

/** The acknowledged request that has stored this version. Copies and empty objects leave no shards of their own. */
function uploadOf({ group, key }: Place, [id, size]: Version): KeyEvent | undefined {
  const isIt = (write: Write): boolean => write.key === key && write.id === id && write.size === size;
  return group.changes.find(
    ({ action }) => action.kind === 'write' && action.how !== undefined && isIt(action),
  );
}

/** The other attempts to change the key, except those that had ended before this one began. */
function rivalsOf({ group, key }: Place, event: KeyEvent): readonly KeyEvent[] {
  const isBefore = ({ beganAt }: KeyEvent): boolean =>
    group.changes.some((one) => one.beganAt === beganAt && one.endedAt < event.beganAt);
  return group.attempts.filter(
    (other) =>
      other.beganAt !== event.beganAt &&
      !isBefore(other) &&
      (other.action.kind === 'rename' || ('key' in other.action && other.action.key === key)),
  );
}
