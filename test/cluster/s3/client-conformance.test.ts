// The conformance suite of the clients: the same scenarios run through the TypeScript and the Go client, against
// one real node. test/integration/net/client/conformance.test.ts has the round trip of every field.

import { afterAll, afterEach, beforeAll, describe } from '@jest/globals';
import { TEST_KEYS } from '../../support/cluster.ts';
import { Bench } from '../../support/conformance/bench.ts';
import { describeCancellations } from '../../support/conformance/cancellations.ts';
import {
  describeEmptyVersion,
  describeIterators,
  describeReader,
  describeValues,
} from '../../support/conformance/conveniences.ts';
import { describeCommandDownloads, describeDownloads } from '../../support/conformance/downloads.ts';
import { describeEachClient } from '../../support/conformance/drivers.ts';
import { describeFailures } from '../../support/conformance/failures.ts';
import { describeUploads } from '../../support/conformance/uploads.ts';

const bench = new Bench();
beforeAll(() => bench.start(), 120_000);
afterEach(() => bench.link?.reset());
afterAll(() => bench.close(), 60_000);

describeEachClient((startDriver, language) => {
  function connectWith(variables) {
    beforeAll(async () => {
      bench.driver = await startDriver(variables());
    }, 300_000);
    afterAll(() => bench.driver?.close());
  }

  describe('with a client key:', () => {
    connectWith(() => bench.variables);
    describe('a download', () => describeDownloads(bench));
    describe('an upload', () => describeUploads(bench));
    describe('an iterator', () => describeIterators(bench));
    describe('a built value', () => describeValues(bench));
    describe('an empty version id', () => describeEmptyVersion(bench));
    if (language === 'Go') describe('a reader', () => describeReader(bench));
    describe('a failure', () => describeFailures(bench));
    describe('a cancellation', () => describeCancellations(bench));
  });

  // A login has other subjects for its streams, and fewer permissions.
  describe('with an access key:', () => {
    connectWith(() => ({ NATS_URL: bench.link.url, ...TEST_KEYS }));
    describe('a cancellation', () => describeCancellations(bench));
  });
});

describe('predastore get', () => describeCommandDownloads(bench));
