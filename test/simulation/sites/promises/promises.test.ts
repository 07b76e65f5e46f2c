// Random histories of two sites with the guide's rules, lifecycle, locks and faults, judged by what S3 clients see.
// model.ts lists the promises.
//
// SITE_HISTORIES sets the number of histories, and SITE_FIRST_SEED the first seed. FAULTS_SEED repeats one history, and
// adds the requests between the sites to its log.

import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { ServiceBench } from '../../../support/service-bench.ts';
import { runHistory } from './history.ts';
import { replaceHttp } from './wire.ts';

const count = Number(process.env['SITE_HISTORIES'] ?? 40);
const first = Number(process.env['SITE_FIRST_SEED'] ?? 0);
const only = process.env['FAULTS_SEED'];
/** These run as when they were found. A later event or request would change their timing, and so their situation. */
const RARE_SEEDS = [
  10377, // A discard after a restore meets an object from before versioning.
  20206, // A shortened retention ends before it reaches another store.
  21081, // A destination is replaced while an earlier confirmation is under way.
  21183, // A refill from a bucket whose ACLs are disabled meets the original.
  30401, // An origin is restored just after it has sent a version with a later lock.
  40033, // The reply to a second copy at another store is lost.
  50570, // A store without versions refuses HEAD, and has the last copy of an expired and discarded version.
  51860, // Another store refuses one HEAD for a copy that it has.
  52278, // The same for a noncurrent version.
  52319, // An origin is restored to before tags that travelled with the bytes.
  52643, // Both sites are restored, one soon after the other.
  53985, // A site loses a version with an unsent ACL, and gets it back.
];
const drawn = Array.from({ length: count }, (_, index) => first + index);
const seeds = only === undefined ? [...drawn, ...RARE_SEEDS] : [only];

// The bench reads files at its first refusal, which would take a varying amount of simulated time.
beforeAll(() => new ServiceBench().refusal('HeadBucket', { Bucket: 'absent' }));
afterAll(replaceHttp());

test(
  'no object is lost or less protected, and a site that is caught up has what its source has',
  async () => {
    const failures = [];
    let firstLog;
    let checks = 0;
    for (const seed of seeds) {
      const { violations, lines, timesCaughtUp } = await runHistory(seed, {
        tracesRequests: only !== undefined,
        acceptsAtOnce: RARE_SEEDS.includes(Number(seed)),
      });
      checks += timesCaughtUp;
      if (violations.length > 0) firstLog ??= [`The history of seed ${seed}:`, ...lines];
      for (const promise of new Set(violations.map((it) => it.promise))) {
        const { message } = violations.find((it) => it.promise === promise);
        failures.push(`FAULTS_SEED=${seed} ${promise}: ${message}`);
      }
    }
    if (failures.length > 0) throw new Error([...failures, '', ...firstLog].join('\n'));
    // A status that never succeeds would keep every promise.
    expect(checks).toBeGreaterThanOrEqual(seeds.length - 1);
  },
  120_000 + seeds.length * 5_000,
);
