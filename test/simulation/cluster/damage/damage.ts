// The situations in which files are damaged or unusable. Each goes through several cases, because the set-up
// of a cluster costs more than a case. The cluster has to become healthy after each one.

import { needing, type Action, type Needs } from '../context.ts';
import { mayLackParity, type Shape } from '../shapes.ts';
import { DISK_CASES } from './disks.ts';
import { SMALL_FILE_CASES } from './small-files.ts';
import type { Case } from './steps.ts';
import { STORE_CASES } from './stores.ts';
import { ONLY_VIEW_CASES, VIEW_CASES } from './views.ts';

const CASES_PER_RUN = 4;

const hasPeers = ({ machines }: Shape) => machines === 2;
const isAloneWithParity = (shape: Shape) => shape.machines === 1 && !mayLackParity(shape);

export const DAMAGE: Readonly<Record<string, Action>> = {
  'a view is damaged': someOf(VIEW_CASES, { fits: hasPeers, weight: 1.2 }),
  'the only view is damaged': someOf(ONLY_VIEW_CASES, { weight: 0.6 }),
  'a store is damaged': someOf(STORE_CASES, { weight: 1.4 }),
  'disks are unusable': someOf(DISK_CASES, { weight: 0.8 }),
  'small files are damaged': someOf(SMALL_FILE_CASES, {}),
};

function someOf(cases: Readonly<Record<string, Case>>, needs: Needs): Action {
  return needing({ fits: isAloneWithParity, hasSmallLimits: true, ...needs }, async (context) => {
    const { site, shape, clients, chance, operator } = context;
    if (site.hosts.length !== shape.machines) return;
    if ([VIEW_CASES, ONLY_VIEW_CASES].includes(cases))
      await clients.do((workload) => workload.allowInternalErrors());
    for (const name of chance.shuffled(Object.keys(cases)).slice(0, CASES_PER_RUN)) {
      await clients.do((workload) => workload.pause());
      await operator.settle();
      site.note(`case: ${name}`);
      await cases[name]!(context);
    }
  });
}
