// Crosses the shapes of a cluster with the events that it has to survive, on real processes and with the
// commands of the manual. `make test-all` runs a sample, and `make test-recovery` runs every cell.

import { describe, expect, test } from '@jest/globals';
import { faultyDiskObstacle } from '../../support/faulty-disk.ts';
import { Deployment } from '../../support/recovery/deployment.ts';
import { ON_FOLLOWER, ON_LEADER } from '../../support/recovery/disk-events.ts';
import * as events from '../../support/recovery/events.ts';
import { canCutLinks } from '../../support/recovery/machine-links.ts';
import { CUT_LINKS, FREEZES } from '../../support/recovery/silence-events.ts';

const SHAPES = {
  'one machine with one disk': { domains: [''], code: '1+0', tolerates: 0 },
  'one machine with two disks': { domains: [''], hasSecondDisk: true, code: '1+1', tolerates: 0 },
  'two machines': { domains: ['', ''], code: '1+1', tolerates: 0 },
  'three machines': { domains: ['', '', ''], code: '2+1', classCopies: 2, tolerates: 1 },
  'five machines in racks': { domains: ['a', 'b', 'c', 'a', 'b'], code: '3+2', tolerates: 2 },
};

const EVENTS = {
  'each disk is lost in turn': events.eachDiskIsLost,
  'a machine is lost': events.machineIsLost,
  'one node is restored from an old backup': events.oneIsRestored,
  'all nodes are restored from old backups': events.allAreRestored,
  'all metadata is lost': events.allMetadataIsLost,
  'a port is blocked one way': events.portIsBlocked,
  'a node is removed during slow uploads': events.nodeIsRemovedDuringUploads,
  'an upgrade is rolled back under writes': events.upgradeIsRolledBack,
  ...ON_LEADER,
  ...ON_FOLLOWER,
  ...FREEZES,
  ...CUT_LINKS,
};

const DISK_EVENTS = Object.values({ ...ON_LEADER, ...ON_FOLLOWER });
const DISK_OBSTACLE = faultyDiskObstacle();

const SAMPLE = [
  ['one machine with one disk', ON_LEADER['the metadata disk of the leader is briefly full']],
  ['one machine with two disks', events.eachDiskIsLost],
  ['three machines', events.allMetadataIsLost],
];

function isCell(shape: string, event): boolean {
  if (process.env['RECOVERY_CELLS'] !== 'all')
    return SAMPLE.some((cell) => cell[0] === shape && cell[1] === event);
  if (Object.values(ON_FOLLOWER).includes(event)) return SHAPES[shape].domains.length >= 3;
  if (Object.values({ ...FREEZES, ...CUT_LINKS }).includes(event)) return SHAPES[shape].tolerates > 0;
  // A single machine has no peer whose port could be blocked.
  return event !== events.portIsBlocked || SHAPES[shape].domains.length > 1;
}

describe.each(Object.entries(SHAPES))('%s:', (name, shape) => {
  for (const [title, event] of Object.entries(EVENTS).filter((entry) => isCell(name, entry[1]))) {
    const hasFaultyDisks = DISK_EVENTS.includes(event);
    if (hasFaultyDisks && DISK_OBSTACLE !== undefined) {
      test.skip(`${title} (${DISK_OBSTACLE})`, () => undefined);
      continue;
    }
    const hasLinks = title in CUT_LINKS;
    if (hasLinks && !canCutLinks) {
      test.skip(`${title} (cutting a link needs root)`, () => undefined);
      continue;
    }
    test.concurrent(
      title,
      async () => {
        const site = await Deployment.create({ hasFaultyDisks, hasLinks });
        try {
          await site.setUp(
            shape,
            event === events.upgradeIsRolledBack ? process.env['PREVIOUS_RELEASE'] : undefined,
          );
          site.checkDisks();
          const verdict = await site.health();
          expect(verdict).toMatchObject({ state: 'healthy', failures_tolerated: shape.tolerates });
          await event(site, verdict);
        } catch (error) {
          // At once, because jest reports only at the end of a long run.
          process.stderr.write(`${name}: ${title}: ${(error as Error).stack}\n${await site.logs()}\n`);
          throw error;
        } finally {
          await site.close();
        }
      },
      1_200_000,
    );
  }
});
