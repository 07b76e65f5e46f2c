// The golden samples of replication: a replica whose sender chose its time without the right to replicate,
// a copy without some of its properties, and a delete marker of each cause.

import { readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { statesOf } from '../../../src/features/replication/status/version-state.ts';
import { decodeObject } from '../../../src/metadata/records/record-codec.ts';
import { ageStartMs } from '../../../src/objects/expiry.ts';
import { markerCause } from '../../../src/objects/removal.ts';
import { someBucket } from '../../support/sample-records.ts';

const sample = (name) => decodeObject(readFileSync(`test/golden/replicas/${name}-v1.json`));

test('the age of a stored replica counts from its arrival', () => {
  expect(new Date(ageStartMs(sample('arrived'))).toISOString()).toBe('2026-01-02T03:04:05.678Z');
});

test('a stored copy names the properties that its store does not implement', () => {
  const Rules = [{ Status: 'Enabled', Destination: { Bucket: 'arn:aws:s3:far::photos' } }];
  const bucket = someBucket('photos', { settings: { replication: { Role: '', Rules } } });
  const sites = { route: () => ({ kind: 'allowed', siteName: 'far', bucket: 'photos' }) };
  expect(statesOf(sites, bucket, { key: 'k', record: sample('unsupported') })).toMatchObject([
    { exclusion: 'not-implemented', reason: expect.stringMatching(/: acl,tags$/) },
  ]);
});

test.each([
  ['client', 'client'],
  ['expiry', 'expiry'],
  ['discard', 'discard'],
  ['possible-expiry', 'client'],
])('a stored marker shows the cause %s, and outside the rules of expiry %s', (cause, outside) => {
  const Rules = [{ ID: 'logs', Status: 'Disabled', Filter: { Prefix: 'logs/' }, Expiration: { Days: 1 } }];
  const bucket = someBucket('photos', { settings: { lifecycle: { Rules } } });
  const causes = ['logs/a', 'b'].map((key) => markerCause(bucket, key, sample(`marker-${cause}`)));
  expect(causes).toEqual([cause, outside]);
});
