import { expect, test } from '@jest/globals';
import { secondsOf } from '../../../scripts/test/selection/durations.ts';
import { chooseShare, FIXED_FILES } from '../../../scripts/test/selection/share.ts';

const others = Array.from({ length: 100 }, (_, at) => `test/cluster/area-${at % 10}/${at}.test.ts`).sort();
const files = [...others, ...FIXED_FILES].sort();
// One file is longer than the time of the rotation.
const durations = Object.fromEntries(files.map((file, at) => [file, at === 50 ? 450 : 5 + ((at * 37) % 60)]));
const shareOf = (more) =>
  chooseShare({ files, durations, imports: new Map(), changed: [], turn: 0, ...more });
const chosenFor = (reason, share) => [...share.keys()].filter((file) => share.get(file) === reason);

test.each([
  ['nothing', []],
  ['every file', files],
])('consecutive turns run every file within the budget, if %s has changed', (_what, changed) => {
  const seen = new Set();
  for (let turn = 1000; turn < 1010; turn += 1) {
    const chosen = [...shareOf({ changed, turn }).keys()];
    expect(chosen).toEqual(expect.arrayContaining(FIXED_FILES));
    expect(secondsOf(chosen, durations)).toBeLessThanOrEqual(1_200);
    for (const file of chosen) seen.add(file);
  }
  expect([...seen].sort()).toEqual(files);
});

test('a changed test comes before those of a changed area, and those before further ones in turn', () => {
  const [test, importer] = [others[70], others[90]];
  const imports = new Map([[importer, ['test/support/helper.ts']]]);
  const share = shareOf({ changed: [test, 'test/support/helper.ts'], imports });
  expect([share.get(test), share.get(importer)]).toEqual(['changed', 'changed area']);

  const crowded = shareOf({ changed: [test, 'src/features/area-4/part.ts', 'src/s3/area-5/deep/part.ts'] });
  expect(crowded.get(test)).toBe('changed');
  expect(chosenFor('changed area', crowded).length).toBeGreaterThan(5);
  for (const file of chosenFor('changed area', crowded)) expect(file).toMatch(/area-[45]/);
});
