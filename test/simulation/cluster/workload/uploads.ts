// The models of multipart uploads. An acknowledged upload keeps its acknowledged parts until a client ends it.

import { PART_BYTES_MIN } from '../../../../src/base/core/limits.ts';
import type { Bucket } from './bucket.ts';
import { isDefinite, type Answer } from './caller.ts';
import { noteEtag, see, seeAbsence } from './reads.ts';
import type { Upload, World } from './world.ts';
import { COPY_REFUSALS, drawCondition, drawCopySource, drawStorage, perform, writtenId } from './writes.ts';

const OPEN_MAX = 4;

export function openUploads(world: World): Upload[] {
  return world.uploads.filter(({ bucket, isEnding }) => bucket.isInUse && !isEnding);
}

async function create(world: World, bucket: Bucket): Promise<Upload | undefined> {
  const place = world.targetPlace(bucket);
  const storage = drawStorage(world);
  const { reply } = await world.askIn(bucket, 'CreateMultipartUpload', { Key: place.key, ...storage });
  if (reply === undefined) return undefined;
  const upload = {
    ...place,
    id: reply.UploadId,
    class: storage.StorageClass,
    parts: [],
    lastNumber: 0,
    isEnding: false,
  };
  world.uploads.push(upload);
  return upload;
}

export async function createMultipartUpload(world: World, bucket: Bucket): Promise<void> {
  const upload = openUploads(world).length < OPEN_MAX ? await create(world, bucket) : undefined;
  if (upload !== undefined) await sendPart(world, upload);
}

async function someUpload(world: World, bucket: Bucket): Promise<Upload | undefined> {
  return world.pickAny(openUploads(world)) ?? create(world, bucket);
}

function judgeAbsence(world: World, upload: Upload, answer: Answer): void {
  if (answer.refusal === 'NoSuchUpload' && !upload.isEnding && upload.bucket.deletionBeganAt === Infinity)
    world.report(answer, `the upload ${upload.id} has disappeared`, upload.group);
}

function nextPart(upload: Upload) {
  upload.lastNumber += 1;
  return { Key: upload.key, UploadId: upload.id, PartNumber: upload.lastNumber };
}

async function sendPart(world: World, upload: Upload): Promise<void> {
  const { contents, chance } = world;
  // Every part but the last must be large, which costs much time, so a run has one such part at most.
  const isLarge =
    upload.lastNumber === 0 && !contents.has(PART_BYTES_MIN) && chance.chance(world.shares.largePart);
  const body = contents.create(isLarge ? PART_BYTES_MIN : contents.drawLength());
  const request = nextPart(upload);
  const answer = await world.askIn(upload.bucket, 'UploadPart', request, { body, expects: ['NoSuchUpload'] });
  judgeAbsence(world, upload, answer);
  if (answer.reply === undefined) return;
  upload.parts.push({ number: request.PartNumber, size: body.length, etag: answer.reply.ETag });
  if (isLarge) await sendPart(world, upload);
}

export async function uploadPart(world: World, bucket: Bucket): Promise<void> {
  const upload = await someUpload(world, bucket);
  if (upload !== undefined) await sendPart(world, upload);
}

export async function uploadPartCopy(world: World, bucket: Bucket): Promise<void> {
  const { contents, chance } = world;
  const upload = await someUpload(world, bucket);
  const source = upload && drawCopySource(world, upload.bucket);
  if (upload === undefined || source === undefined || !contents.has(source.size)) return;
  const size = contents.unusedSize(chance.integer(1, Math.min(source.size, 200_000)));
  if (size > source.size) return;
  const first = chance.integer(0, source.size - size);
  contents.adopt(contents.bytesOf(source.size).subarray(first, first + size));
  const request = {
    ...nextPart(upload),
    ...source.members,
    CopySourceRange: `bytes=${first}-${first + size - 1}`,
  };
  const answer = await world.askIn(upload.bucket, 'UploadPartCopy', request, {
    expects: [...COPY_REFUSALS, 'NoSuchUpload'],
  });
  const { target } = source;
  judgeAbsence(world, upload, answer);
  seeAbsence(world, target, answer);
  if (answer.reply === undefined) return;
  see(world, target, [{ key: target.key, at: target.at, size: source.size }], answer);
  upload.parts.push({ number: request.PartNumber, size, etag: answer.reply.CopyPartResult.ETag });
}

/** Completes the upload with its large part, if it has one, and one other. Returns whether it has ended. */
export async function complete(world: World, upload: Upload): Promise<boolean> {
  const { contents } = world;
  const last = world.chance.pick(upload.parts);
  const parts = [
    ...upload.parts.filter(({ size, number }) => size >= PART_BYTES_MIN && number < last.number),
    last,
  ];
  const bytes = Buffer.concat(parts.map(({ size }) => contents.bytesOf(size)));
  if (!contents.adopt(bytes)) return false;
  const { over, ...condition } = drawCondition(world, upload);
  const Parts = parts.map(({ number, etag }) => ({ PartNumber: number, ETag: etag }));
  upload.isEnding = true;
  const answer = await perform(world, upload, {
    name: 'CompleteMultipartUpload',
    request: { UploadId: upload.id, MultipartUpload: { Parts }, ...condition },
    change: {
      kind: 'write',
      how: 'multipart',
      key: upload.key,
      size: bytes.length,
      over,
      tags: '',
      class: upload.class,
    },
    disallowed: ['PreconditionFailed'],
    expects: ['NoSuchKey', 'NoSuchUpload'],
    idOf: writtenId,
  });
  upload.isEnding = answer.mayHaveApplied;
  judgeAbsence(world, upload, answer);
  seeAbsence(world, upload, answer);
  if (answer.reply === undefined) return upload.isEnding;
  noteEtag(world, bytes.length, answer.reply.ETag, answer);
  upload.completion = { Parts, endedAt: answer.endedAt };
  return true;
}

export async function completeMultipartUpload(world: World, bucket: Bucket): Promise<void> {
  const upload = await someUpload(world, bucket);
  if (upload?.parts.length === 0) await sendPart(world, upload);
  if (upload !== undefined && upload.parts.length > 0 && !upload.isEnding) await complete(world, upload);
}

export async function abortMultipartUpload(world: World): Promise<void> {
  const upload = world.pickAny(openUploads(world));
  if (upload === undefined) return;
  upload.isEnding = true;
  const request = { Key: upload.key, UploadId: upload.id };
  const answer = await world.askIn(upload.bucket, 'AbortMultipartUpload', request, {
    expects: ['NoSuchUpload'],
  });
  upload.isEnding = answer.mayHaveApplied;
  judgeAbsence(world, upload, answer);
}

/** Returns whether the answer was definite. */
export async function checkParts(world: World, upload: Upload): Promise<boolean> {
  const acknowledged = [...upload.parts];
  const request = { Key: upload.key, UploadId: upload.id };
  const answer = await world.askIn(upload.bucket, 'ListParts', request, { expects: ['NoSuchUpload'] });
  judgeAbsence(world, upload, answer);
  if (answer.reply === undefined || upload.isEnding || upload.bucket.deletionBeganAt < Infinity)
    return isDefinite(answer);
  const { Parts = [] } = answer.reply;
  for (const { number, size, etag } of acknowledged) {
    if (!Parts.some(({ PartNumber, Size, ETag }) => PartNumber === number && Size === size && ETag === etag))
      world.report(answer, `part ${number} of the upload ${upload.id} is missing`, upload.group);
  }
  return true;
}

export async function listParts(world: World): Promise<void> {
  const upload = world.pickAny(openUploads(world));
  if (upload !== undefined) await checkParts(world, upload);
}
