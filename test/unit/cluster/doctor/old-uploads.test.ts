import { expect, test } from '@jest/globals';
import { checkOldUploads } from '../../../../src/cluster/doctor/old-uploads.ts';

test('only buckets with an upload of over a week are named, the largest first', () => {
  const buckets = {
    small: { began: 0, partBytes: 1 },
    recent: { began: 5, partBytes: 9 },
    large: { began: 0, partBytes: 2 },
  };
  const usage = {
    buckets: () => Object.keys(buckets).map((name) => ({ id: name, name })),
    of: (id) => ({ uploads: 1, partBytes: buckets[id].partBytes }),
  };
  const viewed = ({ bucketId }) => {
    const record = { initiated: new Date(buckets[bucketId].began).toISOString() };
    return { entries: [{ kind: 'upload', upload: { record } }] };
  };
  const onDay = (day) => checkOldUploads({ usage, uploads: { viewed } }, day, 1);
  expect(onDay(7)).toEqual([]);
  expect(onDay(8)[0].detail).toContain(': large (2 B in 1 open upload), small (1 B in 1 open upload).');
});
