// What is counted under a key of the key service.

import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { composeVersionId, composeWriteId } from '../../../src/base/core/ids.ts';
import { encodeObject, encodeRecord } from '../../../src/metadata/records/record-codec.ts';
import { objectSubject, uploadSubject, versionSubject } from '../../../src/metadata/subjects.ts';
import { keyUse } from '../../../src/metadata/view/key-use.ts';
import { View } from '../../../src/metadata/view/view.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { memoryDirectory } from '../../support/memory-directory.ts';

let directory;
let view;
beforeEach(async () => {
  directory = await mkdtemp(join(memoryDirectory(), 'predastore-test-view-'));
  view = await View.open({ directory, clock: systemClock, logger: silentLogger });
});
afterEach(async () => {
  await view.close();
  await rm(directory, { recursive: true });
});

const arnOf = (id) => `arn:aws:kms:here:111122223333:key/${id}`;
const kms = (id) => ({ algorithm: 'aws:kms', key: arnOf(id), generation: 1 });
const chance = Buffer.alloc(24);

test('every record under a key counts once, however many there are, and no other', async () => {
  const common = { v: 1, headers: {}, request: 'r' };
  const object = { ...common, size: 10, etag: 'e', modified: 'm', blobs: [] };
  const messages = [];
  const add = (subject, payload) => messages.push({ subject, payload, sequence: messages.length + 1 });
  for (let at = 0; at < 2_500; at += 1) {
    const [id, text] = at % 2 === 0 ? ['one', 'other'] : ['other', 'one'];
    // The name of the key may stand in what a client wrote.
    add(objectSubject('b', `k${at}`), encodeObject({ ...object, meta: { text: arnOf(text) }, kms: kms(id) }));
  }
  const versionId = composeVersionId(1, chance);
  add(
    versionSubject('b', versionId, 'k1'),
    encodeObject({ ...object, versionId, meta: {}, size: 7, kms: kms('one') }),
  );
  const upload = composeWriteId(1, 1, chance.subarray(0, 8));
  const begun = { ...common, id: upload, key: 'u', initiated: 'i', meta: {}, account: 'a', kms: kms('one') };
  add(uploadSubject('b', upload, 'u'), encodeRecord(begun));
  await view.apply({ messages, applied: messages.length, safe: messages.length });

  const all = { objects: 1250, bytes: 12_500, versions: 1, versionBytes: 7, uploads: 1, next: '' };
  expect(await keyUse(view, 'one', '')).toEqual(all);
  expect((await keyUse(view, 'other', '')).objects).toBe(1250);
  const later = await keyUse(view, 'one', `0.${Buffer.from('b\0k5').toString('base64url')}`);
  // `k5` … `k999`, of which half are under it.
  expect(later).toEqual({ ...all, objects: 277, bytes: 2770 });
});
