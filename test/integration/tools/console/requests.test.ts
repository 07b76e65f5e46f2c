// The console's copies, renames and saved settings, against the real gateway and service.

import { afterAll, beforeAll, beforeEach, describe, expect, test } from '@jest/globals';
import { copyObject } from '../../../../src/tools/console/objects/copy-object.ts';
import { Refusal } from '../../../../src/tools/console/session.ts';
import { CORS_FORM } from '../../../../src/tools/console/settings/cors-form.ts';
import { ENCRYPTION_FORM } from '../../../../src/tools/console/settings/encryption-form.ts';
import { CHECKED, unknownParts } from '../../../../src/tools/console/settings/form-model.ts';
import { LIFECYCLE_FORM } from '../../../../src/tools/console/settings/lifecycle-form.ts';
import { OBJECT_LOCK_FORM } from '../../../../src/tools/console/settings/object-lock-form.ts';
import { PUBLIC_ACCESS_FORM } from '../../../../src/tools/console/settings/public-access-form.ts';
import { REPLICATION_FORM } from '../../../../src/tools/console/settings/replication-form.ts';
import { loadSetting } from '../../../../src/tools/console/settings/stored-setting.ts';
import { TAGS_FORM } from '../../../../src/tools/console/settings/tags-form.ts';
import { elements, withElements, xmlText } from '../../../../src/tools/console/xml.ts';
import { BenchClient } from '../../../support/bench-client.ts';
import { callerOf, edited, tree } from '../../../support/console.ts';
import { ObjectBench } from '../../../support/object-bench.ts';
import { benchOn } from '../../../support/service-bench.ts';
import { startGateway } from '../../../support/test-gateway.ts';

const bucket = 'photos';
let bench, gateway, caller;

beforeAll(async () => {
  gateway = await startGateway({ client: { call: (...asked) => new BenchClient(bench).call(...asked) } });
  caller = callerOf(gateway);
});
afterAll(() => gateway.close());
beforeEach(async () => {
  const sites = { access: { admit: async (_bucket, _installer, rules) => rules } };
  bench = await benchOn(new ObjectBench(), { sites });
});

/** A caller that runs `action` before its first request with this method. */
function interrupted(method, action) {
  let isDue = true;
  return {
    async s3(call) {
      if (isDue && call.method === method) {
        isDue = false;
        await action();
      }
      return caller.s3(call);
    },
  };
}

const fail = () => Promise.reject(new Refusal('ServiceUnavailable', 503, 'unavailable'));

describe('a setting', () => {
  const load = (form) => loadSetting(caller, { bucket }, form);

  test.each([
    [LIFECYCLE_FORM, { 'Key prefix': 'a/', Expire: '3', Abort: '4', 'Delete old': '5', 'Old versions': '6' }],
    [
      CORS_FORM,
      { 'Allowed origins': 'https://a.example\n*', Exposed: 'ETag', Cache: '0', GET: '', PUT: CHECKED },
    ],
    [OBJECT_LOCK_FORM, { Enable: CHECKED, Default: 'GOVERNANCE', Period: '2', Unit: 'Years' }],
    [ENCRYPTION_FORM, { Encrypt: 'aws:kms', 'KMS key': 'alias/a', Refuse: CHECKED }],
    [PUBLIC_ACCESS_FORM, { 'Refuse new public ACLs': CHECKED, 'Ignore existing': '' }],
    [REPLICATION_FORM, { 'Destination site': 'west', 'Destination bucket': 'copy', 'KMS key': 'alias/b' }],
    [
      REPLICATION_FORM,
      { 'Destination bucket': 'copy', 'Replicate existing': CHECKED, 'Replicate changes': CHECKED },
    ],
    [TAGS_FORM, { Name: 'a=b', Value: '' }],
  ])('case %#: what is typed into a form is stored and shown again', async (form, values) => {
    await bench.ask('PutBucketVersioning', {
      Bucket: bucket,
      VersioningConfiguration: { Status: 'Enabled' },
    });
    const { list, empty } = form;
    const typed = list
      ? withElements(empty, list.path, [edited(list, list.create([]), values)])
      : edited(form, empty, values);
    await (await load(form)).save(xmlText(typed));
    const document = tree((await load(form)).text);
    const [section, element] = list ? [list, elements(document, list.path)[0]] : [form, document];
    const shown = Object.keys(values).map((start) =>
      section.fields.find(({ label }) => label.startsWith(start)).read(element),
    );
    expect(shown).toEqual(Object.values(values));
    expect([...unknownParts(form, document), ...unknownParts(section, element)]).toEqual([]);
  });

  test('that cannot be loaded is not taken for one that is not configured', async () => {
    await expect(loadSetting(interrupted('GET', fail), { bucket }, CORS_FORM)).rejects.toThrow('unavailable');
    await expect(loadSetting(caller, { bucket: 'missing' }, CORS_FORM)).rejects.toThrow('NoSuchBucket');
  });

  test('that was changed after the load is neither replaced nor deleted', async () => {
    const tags = (name) => `<Tagging><TagSet><Tag><Key>${name}</Key><Value/></Tag></TagSet></Tagging>`;
    const [mine, theirs] = [await load(TAGS_FORM), await load(TAGS_FORM)];
    await theirs.save(tags('theirs'));
    for (const text of [tags('mine'), '']) await expect(mine.save(text)).rejects.toThrow('changed elsewhere');
    expect((await load(TAGS_FORM)).text).toContain('theirs');
  });
});

describe('a rename', () => {
  const SOURCE = 'ä +?versionId=%.txt';
  const put = (key, body, headers = {}) => caller.s3({ method: 'PUT', bucket, key, body, headers });
  const read = (key) =>
    caller.s3({ method: 'GET', bucket, key }).then(
      ({ text }) => text,
      ({ code }) => code,
    );
  const both = () => Promise.all([read(SOURCE), read('new')]);
  const rename = ({ through = caller, key = 'new', mayReplace = fail } = {}) =>
    copyObject(through, {
      source: { bucket, key: SOURCE },
      target: { bucket, key },
      deletesSource: true,
      mayReplace,
      nowMs: Date.now(),
    });

  beforeEach(() => put(SOURCE, 'data', { 'x-amz-meta-note': 'kept', 'x-amz-storage-class': 'STANDARD_IA' }));

  test('moves the data with its metadata and storage class', async () => {
    expect(await rename()).toEqual({ kind: 'done' });
    expect(await both()).toEqual(['NoSuchKey', 'data']);
    const { header } = await caller.s3({ method: 'HEAD', bucket, key: 'new' });
    expect([header('x-amz-meta-note'), header('x-amz-storage-class')]).toEqual(['kept', 'STANDARD_IA']);
  });

  test('replaces an object only if the user agrees, even one that appears at the last moment', async () => {
    const through = interrupted('PUT', () => put('new', 'theirs'));
    expect(await rename({ through, mayReplace: async () => false })).toEqual({ kind: 'cancelled' });
    expect(await both()).toEqual(['data', 'theirs']);
    await rename({ mayReplace: async () => true });
    expect(await both()).toEqual(['NoSuchKey', 'data']);
  });

  test('keeps the source if the copy fails', async () => {
    await expect(rename({ through: interrupted('PUT', fail) })).rejects.toThrow('unavailable');
    expect(await both()).toEqual(['data', 'NoSuchKey']);
  });

  test('keeps a source that is overwritten before the copy', async () => {
    await expect(rename({ through: interrupted('PUT', () => put(SOURCE, 'newer')) })).rejects.toThrow(
      'changed',
    );
    expect(await both()).toEqual(['newer', 'NoSuchKey']);
  });

  test('keeps a source that is overwritten after the copy, and says so', async () => {
    const outcome = await rename({ through: interrupted('DELETE', () => put(SOURCE, 'newer')) });
    expect(outcome).toEqual({ kind: 'source-kept', reason: expect.stringContaining('changed') });
    expect(await both()).toEqual(['newer', 'data']);
  });

  test.each([SOURCE, '', '.', '..', '/a', 'a//b', 'ä'.repeat(513)])(
    'refuses the name of case %#',
    async (key) => {
      await expect(rename({ key, mayReplace: async () => true })).rejects.toThrow(/name/);
      expect(await read(SOURCE)).toBe('data');
    },
  );

  test.each([
    [{ 'x-amz-object-lock-legal-hold': 'ON' }],
    [{ 'x-amz-object-lock-retain-until-date': '2999-01-01T00:00:00.000Z' }],
  ])('refuses an object with %j', async (headers) => {
    const through = {
      s3: async (call) => (call.method === 'HEAD' ? { header: (name) => headers[name] ?? '' } : fail()),
    };
    await expect(rename({ through })).rejects.toThrow('Object Lock');
  });
});
