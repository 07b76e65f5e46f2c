// Two Predastore sites with the guide's rule, for histories that a test writes out.

import { isCaughtUp } from '../../../../src/tools/cli/commands/replication.ts';
import { guideRules } from './guide-rule.ts';
import { World } from './world.ts';

const WITH_LOCK = { ObjectLockEnabledForBucket: true, ObjectOwnership: 'ObjectWriter' };
export const rulesTo = (name, changes) => {
  const rules = guideRules(name, { isOld: false });
  return { ...rules, Rules: rules.Rules.map((rule) => ({ ...rule, ...changes })) };
};

/** Each function waits in simulated time. `prepare` replaces the creation of the first site's bucket. */
export async function twoSites(kind, prepare) {
  const world = new World(1, kind, { tracesRequests: false });
  const [edge, centre] = world.sites;
  const ask = (site, ...request) => world.run(site.ask(...request));
  const status = (site, request) => world.run(site.replication.status(request));
  await (prepare?.((...request) => ask(edge, ...request)) ?? ask(edge, 'CreateBucket', WITH_LOCK));
  await ask(centre, 'CreateBucket', WITH_LOCK);
  for (const site of world.sources) {
    await world.run(site.setRules(rulesTo(world.otherThan(site).name)));
    world.startReplication(site, 0);
  }
  await world.clock.advance(10_000);
  return {
    ...{ world, edge, centre, ask, status },
    put: (site, fields) => ask(site, 'PutObject', { Key: 'k', ...fields }, 'hello'),
    own: (site, ObjectOwnership) =>
      ask(site, 'PutBucketOwnershipControls', { OwnershipControls: { Rules: [{ ObjectOwnership }] } }),
    setRules: async (rules) => {
      await world.run(edge.setRules(rules));
      await world.clock.advance(20_000);
    },
    reinstall: async (site) => {
      site.reinstall();
      await ask(site, 'CreateBucket', WITH_LOCK);
    },
    settle: async (site) => {
      await status(site);
      await world.clock.advance(30_000);
      let last = await status(site);
      // The link loses a request now and then.
      for (let tries = 0; tries < 5 && last.problem === 'the link is down'; tries += 1)
        last = await status(site);
      return isCaughtUp(last);
    },
    seenAt: async (site) => (await world.run(site.look())).map(({ key, acl }) => `${key} ${acl}`),
  };
}
