// What a recovered node does at its start, for each state of the views and of the stream.

import { expect, test } from '@jest/globals';
import { nextRecoveryStep } from '../../../../src/cluster/node-recovery/recovery-rules.ts';
import { backupHolder } from '../../../../src/cluster/node-recovery/recovery-peers.ts';

const [OLD, NEW] = ['2026-01-01T00:00:00Z', '2026-02-01T00:00:00Z'];
const STREAM = { created: OLD, lastSequence: 100, truncatedTo: 0 };
const SUCCESSOR = { created: NEW, lastSequence: 102, startSequence: 101, continues: OLD, truncatedTo: 100 };
const view = (applied, more = {}) => ({
  stream: applied === 0 ? '' : OLD,
  applied,
  isDamaged: false,
  state: 'recovering',
  ...more,
});

/** The step of each node, or `-` for one that was not recovered. */
function stepsOf(views, stream, silent = []) {
  const reports = views.map((report, at) => ({ ...report, id: at + 1 }));
  return reports
    .map(({ id, state }) =>
      state === 'recovering' ? nextRecoveryStep({ self: id, reports, silent, stream }).kind : '-',
    )
    .join(' ');
}

test.each([
  ['an intact stream', [view(100), view(0)], STREAM, 'join join'],
  ['no stream', [view(90), view(100), view(100)], undefined, 'wait restore wait'],
  ['a restore that has begun', [view(100, { state: 'starting' }), view(100)], undefined, '- wait'],
  [
    'a better view on a node that was not recovered',
    [view(90), view(100, { state: 'fenced' })],
    undefined,
    'wait -',
  ],
  ['a damaged view that goes further', [view(110, { isDamaged: true }), view(100)], undefined, 'wait wait'],
  ['a damaged view beyond an old stream', [view(110, { isDamaged: true }), view(100)], STREAM, 'wait wait'],
  [
    'a damaged view that another covers',
    [view(100, { isDamaged: true }), view(100)],
    undefined,
    'discard-view restore',
  ],
  [
    'writes after the stream went back',
    [view(100, { appliedMs: 90_000 }), view(120, { appliedMs: 10_000 })],
    STREAM,
    'wait wait',
  ],
  [
    'a stream that has grown past a fenced view',
    [view(100), view(90, { isFenced: true })],
    STREAM,
    'wait wait',
  ],
  [
    'a view from before two restores',
    [view(5, { stream: '2025-01-01T00:00:00Z' }), view(102, { stream: NEW })],
    SUCCESSOR,
    'wait join',
  ],
  ['--rebuild beside a whole stream', [view(0, { isRebuild: true })], STREAM, 'discard-stream'],
  ['only a damaged view', [view(110, { isDamaged: true }), view(0)], undefined, 'restore wait'],
  ['a stream that went back', [view(100), view(120)], STREAM, 'discard-stream discard-stream'],
  ['a stream with another history', [view(90, { isFenced: true })], STREAM, 'discard-stream'],
  ['a stream that was created again', [view(90)], { ...STREAM, created: NEW }, 'discard-stream'],
  [
    'a stream from before the last restore',
    [view(100), view(105, { stream: NEW, isRestored: true })],
    STREAM,
    'discard-stream discard-stream',
  ],
  ['a stream that a node serves from', [view(120), view(100, { state: 'serving' })], STREAM, 'wait -'],
  [
    'a node that only fetches a view',
    [view(120), view(0, { stream: OLD, state: 'serving' })],
    STREAM,
    'discard-stream -',
  ],
  ['a stream that was just restored', [view(100), view(90), view(0)], SUCCESSOR, 'join join join'],
  [
    'a view beyond the restored stream',
    [view(102, { stream: NEW, isRestored: true }), view(120)],
    SUCCESSOR,
    'wait wait',
  ],
  ['an empty store that began beside a view', [view(5, { stream: NEW }), view(100)], undefined, 'wait wait'],
  ['no view, and a whole stream', [view(0), view(0)], STREAM, 'join join'],
  ['no view, and a truncated stream', [view(0), view(0)], { ...STREAM, truncatedTo: 50 }, 'rebuild wait'],
  [
    'a view that was rebuilt with a truncated stream',
    [view(101, { isRebuild: true }), view(0)],
    { ...STREAM, truncatedTo: 50 },
    'discard-stream discard-stream',
  ],
  ['no view and no stream', [view(0), view(0)], undefined, 'rebuild wait'],
  [
    'a node without a view that was not recovered',
    [view(0), view(0, { state: 'starting' })],
    undefined,
    'wait -',
  ],
  ['--rebuild on only one node', [view(0, { isRebuild: true }), view(100)], undefined, 'wait wait'],
])('%s', (_what, views, stream, expected) => {
  expect(stepsOf(views, stream)).toBe(expected);
});

test.each([
  [[view(100)], undefined],
  [[view(0)], undefined],
  [[view(120)], STREAM],
])('nothing is decided while a node is silent, and it is named', (views, stream) => {
  const reports = [{ ...views[0], id: 1 }];
  expect(nextRecoveryStep({ self: 1, reports, silent: [3], stream })).toEqual({
    kind: 'wait',
    reason: expect.stringMatching(/node 3 does not answer.*--without 3/),
  });
});

const seen = (stream, applied) => ({ described: { stream, applied } });
const HELD = { foreignUntilMs: 1 };

test.each([
  ['has seen what the stream has', [view(90, seen(OLD, 100))], STREAM, 'join'],
  ['has seen later changes', [view(100), view(100, seen(OLD, 101))], STREAM, 'discard-stream discard-stream'],
  ['has seen a later stream', [view(100, seen(NEW, 1))], STREAM, 'discard-stream'],
  ['has seen more than was restored', [view(100, seen(OLD, 150))], SUCCESSOR, 'join'],
  ['is held', [view(90, HELD), view(100)], STREAM, 'discard-stream discard-stream'],
  ['is held, and only the stream has the last changes', [view(80, HELD), view(90)], STREAM, 'wait catch-up'],
  ['is held while a node serves', [view(100, HELD), view(100, { state: 'serving' })], STREAM, 'join -'],
  ['is held, after the restore', [view(100, HELD), view(102, { stream: NEW })], SUCCESSOR, 'join join'],
])('a disk that %s', (_name, views, stream, steps) => {
  expect(stepsOf(views, stream)).toBe(steps);
});

const FUTURE = '2027-01-01T00:00:00Z';
const AFTER_FUTURE = { ...SUCCESSOR, continues: FUTURE };
const misdated = view(100, { stream: FUTURE, isRestored: true, ...seen(FUTURE, 100) });
const restored = view(102, { stream: NEW, isRestored: true, continues: FUTURE });

test.each([
  ['its successor', [misdated, restored], AFTER_FUTURE, 'join join'],
  ['a view of its successor', [misdated, restored], undefined, 'wait restore'],
  ['a view that goes further', [misdated, { ...restored, continues: OLD }], undefined, 'wait wait'],
])('a stream that is dated ahead does not outrank %s', (_name, views, stream, steps) => {
  expect(stepsOf(views, stream)).toBe(steps);
});

test('a rebuild takes the backup that goes furthest, unless the operator has chosen one', () => {
  const offer = (id, applied, takenMs, isChosen = false) => ({
    id,
    backup: { takenMs, isChosen },
    backupState: { stream: OLD, applied, takenMs },
  });
  const offers = [offer(1, 16, 9_000), offer(2, 35, 1_000), { id: 3 }];
  expect(backupHolder(offers, Date.parse(NEW)).id).toBe(2);
  expect(backupHolder([...offers, offer(4, 5, 5, true)], Date.parse(NEW)).id).toBe(4);
  // Only disks that end between the two backups show that the stream went back.
  const chosen = (positions, takenMs = 9_500) => {
    const diskStates = positions.map((applied) => ({ stream: OLD, applied, takenMs }));
    return backupHolder([...offers, offer(4, 18, 500), { id: 5, diskStates }], Date.parse(NEW)).id;
  };
  expect([chosen([20]), chosen([10]), chosen([20, 35]), chosen([20], 900)]).toEqual([1, 2, 2, 2]);
});
