// Tags and legal holds that are changed at two sites, over a line that delays, repeats and turns around what it carries: both end the same.

import { expect, test } from '@jest/globals';
import { afterChange } from '../../../src/objects/later-changes.ts';
import { propertiesOf } from '../../../src/objects/object-properties.ts';
import fc from '../../support/fast-check.ts';

const rule = {
  Status: 'Enabled',
  Destination: { Bucket: 'arn:aws:s3:::other' },
  SourceSelectionCriteria: { ReplicaModifications: { Status: 'Enabled' } },
};
const bucket = { settings: { replication: { Role: '', Rules: [rule] } } };
const blank = { v: 1, size: 1, etag: '', modified: '', headers: {}, meta: {}, blobs: [], request: 'r' };

/** One of the sites: a version, and what of it has to travel. */
class Site {
  constructor(replication) {
    this.record = { ...blank, replication };
  }

  change(properties, { nowMs, changedAt }) {
    const next = { ...this.record, ...properties };
    const change = { bucket, key: 'k', record: this.record, next, nowMs, changedAt };
    this.record = { ...blank, ...afterChange(change) };
  }

  /** As the copying sends it: each change with its time. */
  get owed() {
    const { revised = {}, copies = {} } = this.record;
    if (!Object.values(copies).some(({ state }) => state === 'CHANGED')) return [];
    return Object.entries(revised).map(([name, at]) => ({ name, value: this.record[name], at }));
  }

  take({ name, value, at }) {
    this.change({ [name]: value }, { nowMs: 0, changedAt: at });
  }
}

const step = fc.record({
  site: fc.integer({ min: 0, max: 1 }),
  act: fc.constantFrom('tag', 'hold', 'send', 'deliver'),
  value: fc.integer({ min: 0, max: 3 }),
  // Clocks of sites differ, and go back.
  nowMs: fc.integer({ min: 0, max: 20 }),
});

test('both sites converge after any changes at either site', () => {
  const history = fc.array(step, { maxLength: 40 });
  fc.assert(
    fc.property(history, (steps) => {
      const sites = [new Site('COMPLETED'), new Site('REPLICA')];
      const line = [[], []];
      for (const { site, act, value, nowMs } of steps) {
        const here = sites[site];
        if (act === 'tag') here.change({ tags: { value: String(value) } }, { nowMs });
        if (act === 'hold') here.change({ legalHold: value % 2 === 0 ? 'ON' : 'OFF' }, { nowMs });
        if (act === 'send') line[1 - site].push(...here.owed);
        // Any of them, and it may come again.
        if (act === 'deliver' && line[site].length > 0) here.take(line[site][value % line[site].length]);
      }
      for (let round = 0; round < 2; round += 1)
        for (const [index, site] of sites.entries())
          for (const change of [...line[1 - index], ...site.owed]) sites[1 - index].take(change);
      const [here, there] = sites.map(({ record }) => {
        const { tags, legalHold } = propertiesOf(record);
        return { tags, legalHold };
      });
      expect(here).toEqual(there);
    }),
    { seed: 18, numRuns: 2000 },
  );
});

test('a change that came from the other site is not sent back', () => {
  const [here, there] = [new Site('COMPLETED'), new Site('REPLICA')];
  here.change({ tags: { a: 'b' } }, { nowMs: 5 });
  expect(here.record.replication).toBe('PENDING');
  for (const change of here.owed) there.take(change);
  expect(there.record.tags).toEqual({ a: 'b' });
  expect(there.owed).toEqual([]);
});
