// Operations that commit or remove blobs, what other nodes do while they are paused, and what must hold afterwards.
//
// Each function gets a `Place`: a bucket of its own, the paused `writer` node and an `other` node. `check` also gets the
// kind of the operation's outcome, which is `failed` if it threw.

import { expect } from '@jest/globals';
import { bodyOf, collect } from '../../../src/base/core/body.ts';
import { composeVersionId, nodeId } from '../../../src/base/core/ids.ts';
import { shardKeyText } from '../../../src/base/core/shard-key.ts';
import { SECRET } from './cluster.ts';

const signal = new AbortController().signal;
const permitKms = async () => undefined;
const request = ({ bucket }, more = {}) => ({
  bucket,
  key: 'key',
  conditions: {},
  headers: {},
  meta: {},
  requestId: 'request',
  ...more,
});
const put = (node, place, text, more = {}) =>
  node.objects.put(request(place, more), bodyOf(Buffer.from(text)), signal);

async function read(place, more = {}) {
  const outcome = await place.other.objects.get(request(place, { permitKms, ...more }));
  return outcome.kind === 'found' ? (await collect(outcome.body.bytes, 100)).toString() : outcome.kind;
}

async function putOld(place) {
  place.old = (await put(place.other, place, 'old')).record;
}

async function enableVersioning(place) {
  await place.other.buckets.revise(place.bucket, (bucket) => ({ ...bucket, versioning: 'Enabled' }));
}

async function putOldVersion(place) {
  await enableVersioning(place);
  await putOld(place);
}

async function putLockedVersion(place) {
  await enableVersioning(place);
  place.locked = (await put(place.other, place, 'locked', { properties: { legalHold: 'ON' } })).record;
}

async function expectLockedVersion(place) {
  expect(await read(place, { versionId: place.locked.versionId })).toBe('locked');
}

/** An acknowledged write is there. After a failure the key has the old or the new content. */
const expectNewIf = (acknowledged) => async (place, kind) =>
  expect(kind === acknowledged ? ['new'] : ['old', 'new']).toContain(await read(place));

async function beginUpload(place) {
  await putOld(place);
  place.uploadId = (await place.other.multipart.create(request(place, { account: '1' }))).uploadId;
}

const ofUpload = (place, more = {}) => request(place, { uploadId: place.uploadId, ...more });
const putPart = (node, place, text) =>
  node.multipart.uploadPart(ofUpload(place, { number: 1 }), bodyOf(Buffer.from(text)), signal);
const complete = (node, place) => node.multipart.complete(ofUpload(place, { parts: [] }));
const sourceOf = ({ bucket }) => ({ bucket, key: 'source', conditions: {} });

async function beginUploadWithPart(place, text) {
  await beginUpload(place);
  await putPart(place.other, place, text);
}

async function expectPart(place, kind) {
  await complete(place.other, place);
  await expectNewIf('stored')(place, kind);
}

const PLAIN_PUT = {
  prepare: putOld,
  act: (place) => put(place.writer, place, 'new'),
  check: expectNewIf('stored'),
};
const COMPLETION = {
  prepare: (place) => beginUploadWithPart(place, 'new'),
  act: (place) => complete(place.writer, place),
  check: expectNewIf('completed'),
};
const COPY = {
  prepare: (place) => Promise.all([putOld(place), put(place.other, place, 'new', { key: 'source' })]),
  act: (place) => place.writer.multipart.copy(request(place, { source: sourceOf(place) }), signal),
  check: expectNewIf('copied'),
};
const REPAIR = {
  prepare: async (place) => {
    await putOld(place);
    const { other, bucket, shards } = place;
    const address = { bucketId: bucket.id, key: 'key' };
    const { record, revision } = await other.metadata.objects.get(address);
    const [blob] = record.blobs;
    const degraded = { ...blob, nodes: [nodeId(1), nodeId(3)], missing: [0] };
    await other.metadata.objects.put(address, { ...record, blobs: [degraded] }, { revision });
    shards.stored.get(nodeId(2)).delete(shardKeyText({ writeId: blob.write, index: 0 }));
  },
  act: ({ writer, old }) => writer.repairer.repair({ write: old.blobs[0].write, index: 0, suspect: false }),
  check: async (place) => expect(await read(place)).toBe('old'),
};

export const SCENARIOS = {
  PUT: PLAIN_PUT,
  'PUT with If-Match': {
    ...PLAIN_PUT,
    act: (place) => put(place.writer, place, 'new', { conditions: { ifMatch: place.old.etag } }),
  },
  'PUT of a version': {
    ...PLAIN_PUT,
    prepare: putOldVersion,
    check: async (place, kind) => {
      await PLAIN_PUT.check(place, kind);
      expect(await read(place, { versionId: place.old.versionId })).toBe('old');
    },
  },
  'PUT of an older replica': {
    prepare: putOldVersion,
    act: (place) => {
      place.replica = {
        versionId: composeVersionId(1, Buffer.alloc(16, 1)),
        modified: new Date(1).toISOString(),
      };
      return put(place.writer, place, 'new', { replica: place.replica });
    },
    check: async (place, kind) => {
      expect(await read(place)).toBe('old');
      const replica = await read(place, { versionId: place.replica.versionId });
      expect(kind === 'stored' ? ['new'] : ['new', 'no-such-version']).toContain(replica);
    },
  },
  'PUT that loses an answer and is overwritten': {
    ...PLAIN_PUT,
    losesAnswer: true,
    meanwhile: (place) => put(place.other, place, 'later'),
    check: async (place) => expect(['new', 'later']).toContain(await read(place)),
  },
  'PUT while a locked version is written': {
    ...PLAIN_PUT,
    meanwhile: putLockedVersion,
    check: expectLockedVersion,
  },
  'empty PUT while a locked version is written': {
    prepare: putOld,
    act: (place) => put(place.writer, place, ''),
    meanwhile: putLockedVersion,
    check: expectLockedVersion,
  },
  'DELETE while a locked version is written': {
    prepare: putOld,
    act: (place) => place.writer.objects.remove(request(place, { isViewCurrent: true })),
    meanwhile: putLockedVersion,
    check: expectLockedVersion,
  },
  UploadPart: {
    prepare: (place) => beginUploadWithPart(place, 'old'),
    act: (place) => putPart(place.writer, place, 'new'),
    check: expectPart,
  },
  'UploadPart while the upload is completed': {
    prepare: (place) => beginUploadWithPart(place, 'old'),
    act: (place) => putPart(place.writer, place, 'new'),
    meanwhile: (place) => complete(place.other, place),
    check: expectNewIf('stored'),
  },
  UploadPartCopy: {
    prepare: (place) =>
      Promise.all([beginUploadWithPart(place, 'old'), put(place.other, place, 'new', { key: 'source' })]),
    act: (place) =>
      place.writer.multipart.uploadPartCopy(ofUpload(place, { number: 1 }), sourceOf(place), signal),
    check: expectPart,
  },
  'CompleteMultipartUpload while the upload is aborted': {
    ...COMPLETION,
    meanwhile: (place) => place.other.multipart.abort(ofUpload(place)),
  },
  'CompleteMultipartUpload while its part is replaced': {
    ...COMPLETION,
    meanwhile: (place) => putPart(place.other, place, 'new'),
  },
  'copy while its source is deleted': {
    ...COPY,
    meanwhile: (place) => place.other.objects.remove(request(place, { key: 'source' })),
  },
  're-encryption': {
    prepare: putOld,
    act: (place) => {
      const kms = { algorithm: 'aws:kms', key: 'key', generation: 1 };
      return place.writer.multipart.reencrypt(
        request(place, { kms, secret: SECRET, permitKms, requestId: 'again' }),
        signal,
      );
    },
    check: async (place) => expect(await read(place)).toBe('old'),
  },
  'shard move': {
    prepare: putOld,
    act: ({ writer, old }) =>
      writer.repairer.adopt(old.blobs[0].write, { index: 0, from: nodeId(2), to: nodeId(1) }),
    check: async (place) => expect(await read(place)).toBe('old'),
  },
  repair: REPAIR,
  'repair while the object is overwritten': {
    ...REPAIR,
    meanwhile: (place) => put(place.other, place, 'later'),
    check: async (place) => expect(await read(place)).toBe('later'),
  },
};
