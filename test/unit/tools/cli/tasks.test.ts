// Which tasks of a node `predastore tasks` prints.

import { expect, test } from '@jest/globals';
import { nodeLines } from '../../../../src/tools/cli/commands/tasks.ts';

const STARTABLE = ['repair', 'scrub', 'orphans', 'lifecycle', 'backups'];
const REPLY = {
  repair: {},
  scrub: {},
  orphans: {},
  tasks: [
    { name: 'sound', state: 'waiting', runs: 9, failures: 0 },
    { name: 'broken', state: 'failed', runs: 1, failures: 1 },
  ],
};

test.each([
  [false, [...STARTABLE, 'broken']],
  [true, [...STARTABLE, 'sound', 'broken']],
])('with verbose %s, the tasks are %j', (isVerbose, names) => {
  expect(nodeLines(REPLY, isVerbose).map((line) => line.trim().split(' ')[0])).toEqual(names);
});
