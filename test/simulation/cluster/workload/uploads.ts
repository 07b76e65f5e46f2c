// The models of multipart uploads.
//
// Invariants:
//   1. An upload keeps the last content of each part number until a client ends it, and then takes no request.
//   2. A completion makes an object of exactly the parts that it lists. If another completion has begun, it may
//      return the object of that one instead. It may succeed beside an abort.
//   3. Completions with the same parts make one version, unless another write comes between them.
//   4. A completion with a part that was copied from its own key replaces only the source of that part.

import { MIB, PART_BYTES_MIN } from '../../../../src/base/core/limits.ts';
import type { ReplyOf } from '../../../../src/contracts/operations.ts';
import { Setting, type Bucket } from './bucket.ts';
import { isDefinite, type Answer } from './caller.ts';
import { md5Of } from './contents.ts';
import { ABSENT } from './key-model.ts';
import { drawSelection, noteEtag, readObject, see, seeAbsence } from './reads.ts';
import { mayBe, sizeOfPart, type Part, type Upload } from './upload.ts';
import type { Place, World } from './world.ts';
import {
  changeContent,
  COPY_REFUSALS,
  deleteAt,
  drawCondition,
  drawCopySource,
  drawProperties,
  judgeEtag,
  perform,
  putAt,
  rewrittenSizes,
  written,
} from './writes.ts';

const OPEN_MAX = 4;
/** With the released minimum size, an object of several parts would cost too much time. */
const PARTS_MAX = PART_BYTES_MIN < MIB ? 4 : 1;
const ENDED = ['NoSuchUpload'];

const nameOf = ({ key, id }: Upload) => ({ Key: key, UploadId: id });

export function openUploads(world: World): Upload[] {
  const now = world.fromNow();
  return world.uploads.filter(({ bucket, isOpen }) => bucket.isInUse && !isOpen.during(now).includes(false));
}

/** Opens an upload, and sends some parts at once. */
async function create(
  world: World,
  bucket: Bucket,
  place = world.targetPlace(bucket),
): Promise<Upload | undefined> {
  const { properties, members } = drawProperties(world, place);
  const checksum = world.chance.chance(0.4) && { ChecksumAlgorithm: 'CRC32', ChecksumType: 'FULL_OBJECT' };
  const { reply, endedAt } = await world.askIn(bucket, 'CreateMultipartUpload', {
    Key: place.key,
    ...members,
    ...checksum,
  });
  if (reply === undefined) return undefined;
  const upload: Upload = {
    ...{ ...place, id: reply.UploadId, createdAt: endedAt, properties },
    ...{ isOpen: new Setting(true), sizes: new Map(), parts: [], results: new Set() },
  };
  world.uploads.push(upload);
  const length = world.chance.integer(1, Math.min(3, PARTS_MAX));
  await Promise.all(Array.from({ length }, (_, at) => sendPart(world, upload, at + 1)));
  return upload;
}

export async function createMultipartUpload(world: World, bucket: Bucket): Promise<void> {
  if (openUploads(world).length < OPEN_MAX) await create(world, bucket);
}

/** The model of a step that needs an upload. Sometimes it gets one that has ended. */
function withUpload(step: (world: World, upload: Upload) => Promise<unknown>) {
  return async (world: World, bucket: Bucket): Promise<void> => {
    const known = world.chance.chance(0.15)
      ? world.uploads.filter((one) => one.bucket.isInUse)
      : openUploads(world);
    const upload = world.pickAny(known) ?? (await create(world, bucket));
    if (upload !== undefined) await step(world, upload);
  };
}

function report(world: World, { id, group }: Upload, answer: Answer, problem: string): void {
  world.report(answer, `the upload ${id} ${problem}`, group);
}

function judgeState(world: World, upload: Upload, answer: Answer): void {
  if (answer.refusal === 'NoSuchUpload' && !mayBe('ended', upload, answer))
    report(world, upload, answer, 'has disappeared');
  if (answer.reply !== undefined && !mayBe('open', upload, answer))
    report(world, upload, answer, 'is open after its end');
}

function drawNumber({ chance }: World, { sizes }: Upload): number {
  return chance.integer(1, Math.min(PARTS_MAX, sizes.size + 1));
}

async function sendPart(world: World, upload: Upload, number = drawNumber(world, upload)): Promise<void> {
  const { contents, chance } = world;
  const least = number < PARTS_MAX && chance.chance(0.9) ? PART_BYTES_MIN : 1;
  const body = contents.create(Math.max(least, contents.drawLength()));
  const answer = await sizeOfPart(upload, number).change(body.length, world.caller.now(), () =>
    world.askIn(
      upload.bucket,
      'UploadPart',
      { ...nameOf(upload), PartNumber: number },
      { body, expects: ENDED },
    ),
  );
  judgeState(world, upload, answer);
  if (answer.reply === undefined) return;
  judgeEtag(world, upload, body, answer);
  upload.parts.push({ number, size: body.length, etag: answer.reply.ETag });
}

/** Copies a range. Unless the source is given, it is often deleted meanwhile. */
async function copyPart(world: World, upload: Upload, from?: Place): Promise<void> {
  const { contents, chance } = world;
  const source = drawCopySource(world, upload.bucket, from);
  if (source === undefined || !contents.has(source.size)) return;
  const { target } = source;
  const size = contents.unusedSize(chance.integer(Math.ceil(source.size / 3), source.size));
  if (size > source.size) return;
  const first = chance.pick([0, source.size - size, chance.integer(0, source.size - size)]);
  contents.adopt(contents.bytesOf(source.size).subarray(first, first + size));
  const number = from === undefined ? drawNumber(world, upload) : 1;
  const request = {
    ...nameOf(upload),
    ...source.members,
    PartNumber: number,
    CopySourceRange: `bytes=${first}-${first + size - 1}`,
  };
  const copy = async (): Promise<void> => {
    const answer = await sizeOfPart(upload, number).change(size, world.caller.now(), () =>
      world.askIn(upload.bucket, 'UploadPartCopy', request, { expects: [...COPY_REFUSALS, ...ENDED] }),
    );
    judgeState(world, upload, answer);
    seeAbsence(world, target, answer);
    if (answer.reply === undefined) return;
    see(world, target, [{ key: target.key, at: target.at, size: source.size }], answer);
    const rewrites = rewrittenSizes(upload, source);
    upload.parts.push({ number, size, etag: answer.reply.CopyPartResult.ETag, rewrites });
  };
  const deletes = target.key.startsWith('hot-') && !target.group.isRetired && chance.chance(0.5);
  await (deletes && from === undefined ? world.race(copy, () => deleteAt(world, target)) : copy());
}

/** The parts from number 1 on. Sometimes it omits the last one, or lists replaced or too small ones. */
function drawParts({ chance }: World, upload: Upload): Part[] {
  const isCareless = chance.chance(0.2);
  const candidates = isCareless ? upload.parts : upload.parts.toReversed();
  const parts: Part[] = [];
  for (;;) {
    const part = candidates.find(({ number }) => number === parts.length + 1);
    if (part === undefined) break;
    parts.push(part);
    if (part.size < PART_BYTES_MIN && !isCareless) break;
  }
  return parts.length > 1 && chance.chance(0.2) ? parts.slice(0, -1) : parts;
}

async function complete(world: World, upload: Upload, parts = drawParts(world, upload)): Promise<void> {
  const { contents } = world;
  const { key, results, properties } = upload;
  const bytes = Buffer.concat(parts.map(({ size }) => contents.bytesOf(size)));
  if (parts.length === 0 || !contents.adopt(bytes)) return sendPart(world, upload, 1);
  contents.partSizes.set(
    bytes.length,
    parts.map(({ size }) => size),
  );
  const digests = Buffer.from(parts.map(({ etag }) => etag.slice(1, -1)).join(''), 'hex');
  const result = { size: bytes.length, etag: `"${md5Of(digests)}-${parts.length}"` };
  const { over, ...condition } = drawCondition(world, upload);
  const Parts = parts.map(({ number, etag }) => ({ PartNumber: number, ETag: etag }));
  const request = { ...nameOf(upload), MultipartUpload: { Parts }, ...condition };
  if (!mayBe('open', upload, world.fromNow()))
    return seeResult(
      world,
      upload,
      await world.askIn(upload.bucket, 'CompleteMultipartUpload', request, { expects: ENDED }),
    );
  results.add(result);
  const rewrites = parts.flatMap((part) => part.rewrites ?? []);
  const answer = await upload.isOpen.change(false, world.caller.now(), () =>
    perform(world, upload, {
      name: 'CompleteMultipartUpload',
      request,
      change: { kind: 'write', how: 'multipart', key, over, rewrites, ...result, ...properties },
      disallowed: ['PreconditionFailed'],
      expects: ['NoSuchKey', 'InvalidPart', 'EntityTooSmall', ...ENDED],
      outcomeOf: (reply) => (results.size > 1 ? { isOptional: true } : written(reply)),
    }),
  );
  const isRepeated = isRepetition(upload, answer);
  if (!answer.mayHaveApplied || isRepeated) results.delete(result);
  if (isRepeated) return seeResult(world, upload, answer);
  judgeState(world, upload, answer);
  judgeParts(world, upload, parts, answer);
  seeAbsence(world, upload, answer);
  seeResult(world, upload, answer);
  if (answer.reply?.ETag !== result.etag) return;
  upload.completion ??= { Parts, endedAt: answer.endedAt };
  if (parts.length > 1) await readObject(world, upload, drawSelection(world, result.size));
}

/** The end of the upload is noted only after the read that may follow a completion. */
function isRepetition(upload: Upload, answer: Answer): boolean {
  return answer.reply !== undefined && !mayBe('open', upload, answer);
}

function judgeParts(world: World, upload: Upload, parts: readonly Part[], answer: Answer): void {
  const matches = parts.map(({ number, size }) =>
    sizeOfPart(upload, number)
      .during(answer)
      .map((one) => one === size),
  );
  const isTooSmall = parts.slice(0, -1).some(({ size }) => size < PART_BYTES_MIN);
  const isPossible: Record<string, boolean> = {
    InvalidPart: matches.flat().includes(false),
    EntityTooSmall: isTooSmall,
    success: upload.results.size > 1 || (!isTooSmall && matches.every((one) => one.includes(true))),
  };
  const outcome = answer.reply === undefined ? (answer.refusal ?? '') : 'success';
  if (isPossible[outcome] === false)
    report(world, upload, answer, `answers ${JSON.stringify(parts)} with ${outcome}`);
}

function seeResult(world: World, upload: Upload, answer: Answer<ReplyOf<'CompleteMultipartUpload'>>): void {
  if (answer.reply === undefined) return;
  const { key, group } = upload;
  const [{ id, etag }, results] = [written(answer.reply), [...upload.results]];
  const result = results.find((one) => one.etag === etag);
  if (result === undefined) return report(world, upload, answer, `has made an object with the ETag ${etag}`);
  noteEtag(world, result.size, result.etag, answer);
  see(world, upload, [{ key, id, ...result }], answer);
  if (
    key.startsWith('kept-') &&
    results.every((one) => one.etag === etag) &&
    group.versions.get(key)!.size > 1
  )
    report(world, upload, answer, 'has made two versions');
}

async function abort(world: World, upload: Upload): Promise<void> {
  const answer = await upload.isOpen.change(false, world.caller.now(), () =>
    world.askIn(upload.bucket, 'AbortMultipartUpload', nameOf(upload), { expects: ENDED }),
  );
  judgeState(world, upload, answer);
}

/** Returns whether the answer was definite. */
export async function checkParts(
  world: World,
  upload: Upload,
  after = 0,
  MaxParts?: number,
): Promise<boolean> {
  const request = { ...nameOf(upload), PartNumberMarker: String(after), MaxParts };
  const answer = await world.askIn(upload.bucket, 'ListParts', request, { expects: ENDED });
  judgeState(world, upload, answer);
  if (answer.reply === undefined) return isDefinite(answer);
  const { Parts = [], IsTruncated } = answer.reply;
  const last = IsTruncated ? Parts.at(-1)!.PartNumber : PARTS_MAX;
  for (const [number, sizes] of upload.sizes) {
    const size = Parts.find(({ PartNumber }) => PartNumber === number)?.Size ?? ABSENT;
    const possible = number > after && number <= last ? sizes.during(answer) : [ABSENT];
    if (!possible.includes(size)) report(world, upload, answer, `lists part ${number} with the size ${size}`);
  }
  return true;
}

export async function checkUploadList(world: World, bucket: Bucket): Promise<void> {
  const answer = await world.askIn(bucket, 'ListMultipartUploads', {});
  if (answer.reply === undefined) return;
  for (const upload of world.uploads.filter(
    (one) => one.bucket === bucket && one.createdAt < answer.beganAt,
  )) {
    const state = answer.reply.Uploads?.some(({ UploadId }) => UploadId === upload.id) ? 'open' : 'ended';
    if (!mayBe(state, upload, answer)) report(world, upload, answer, `is ${state} according to the listing`);
  }
}

export const uploadPart = withUpload((world, upload) => {
  const number = drawNumber(world, upload);
  const send = () => sendPart(world, upload, number);
  return world.chance.chance(0.3) ? world.race(send, send) : send();
});
export const uploadPartCopy = withUpload(copyPart);
export const completeMultipartUpload = withUpload(complete);
export const abortMultipartUpload = withUpload(abort);
export const listParts = withUpload((world, upload) =>
  checkParts(world, upload, world.chance.integer(0, 1), world.chance.integer(1, PARTS_MAX)),
);

export const raceWithCompletion = withUpload(async (world, upload) => {
  const parts = drawParts(world, upload);
  const completion = () => complete(world, upload, parts);
  const rival = world.chance.pick([completion, complete, abort, abort, sendPart, sendPart]);
  await world.race(completion, () => rival(world, upload));
  await checkParts(world, upload);
});

/** The content of a key changes after an upload has copied a part from that key. */
export async function copyPartAndChange(world: World, bucket: Bucket): Promise<void> {
  const place = world.placeIn(bucket, bucket.newGroup('hot'));
  await putAt(world, place);
  const upload = await create(world, bucket, place);
  if (upload === undefined) return;
  await copyPart(world, upload, place);
  await world.race(
    () => complete(world, upload),
    () => changeContent(world, place),
  );
  await readObject(world, place);
}

/** A completion races with the replacement of a part, whose blobs it names. */
export async function completeAndReplacePart(world: World, bucket: Bucket): Promise<void> {
  const upload = await create(world, bucket);
  if (upload === undefined) return;
  const parts = drawParts(world, upload);
  await world.race(
    () => complete(world, upload, parts),
    () => sendPart(world, upload, 1),
  );
}
