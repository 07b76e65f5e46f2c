// Admission of long transfers by the rate of the other nodes.

import { describe, expect, test } from '@jest/globals';
import type { Reservation } from '../../../../src/base/core/body-admission.ts';
import { errorCodeOf } from '../../../../src/base/core/errors.ts';
import { KIB, MIB } from '../../../../src/base/core/limits.ts';
import { SYSTEM_ACCOUNT } from '../../../../src/net/admission/shares.ts';
import { testAdmission } from '../../../support/admission.ts';
import { TestClock } from '../../../support/test-clock.ts';

describe.each(['reserveUpload', 'reserveDownload'] as const)('%s', (reserve) => {
  /** Every running transfer has `streamsEach` streams that wait for peers. */
  class Node {
    readonly clock = new TestClock();
    readonly running: Reservation[] = [];
    readonly refusals: string[] = [];
    readonly admission;

    constructor(mibPerSecond: number, streamsEach: number, hasLinks = true) {
      this.admission = testAdmission({
        clock: this.clock,
        links: {
          exist: () => hasLinks,
          sample: () => ({
            movedBytes: (mibPerSecond * MIB * this.clock.monotonicMs()) / 1000,
            waitingStreams: streamsEach * this.running.length,
          }),
        },
      });
    }

    async ask(
      count: number,
      { account = 'a', lengthBytes = 4 * MIB, bytes = KIB, ms = 5_000 } = {},
    ): Promise<void> {
      for (let asked = 0; asked < count; asked += 1) {
        const request = await this.admission.admit(account);
        request[reserve](bytes, lengthBytes).then(
          (reservation) => this.running.push(reservation),
          (error: unknown) => {
            request.end();
            this.refusals.push(errorCodeOf(error));
          },
        );
      }
      await this.clock.advance(ms);
    }
  }

  test.each([
    [2, 10],
    [8.1, 16],
  ])('at %d MiB/s, %d transfers run, and the others wait and are then refused', async (rate, count) => {
    const node = new Node(rate, 2);
    await node.ask(40);
    expect([node.running.length, node.refusals.length]).toEqual([count, 0]);
    node.running.pop()!.release();
    await node.clock.advance(0);
    expect(node.running).toHaveLength(count);
    await node.clock.advance(15_000);
    expect(node.refusals).toEqual(Array(39 - count).fill('overloaded'));
    expect(node.admission.recentRefusal).toMatch(/links/);
  });

  test('transfers that wait for their clients keep no other out', async () => {
    const node = new Node(0, 0);
    await node.ask(200);
    expect(node.running).toHaveLength(200);
  });

  test('on a single machine, no transfer waits for a measurement', async () => {
    const node = new Node(0, 0, false);
    await node.ask(16, { account: SYSTEM_ACCOUNT, ms: 200 });
    expect(node.running).toHaveLength(16);
  });

  test('short bodies do not wait for a full link', async () => {
    const node = new Node(2, 2);
    await node.ask(20);
    await node.ask(3, { lengthBytes: 256 * KIB });
    expect(node.running).toHaveLength(13);
  });

  test.each([
    ['a', 'b'],
    [SYSTEM_ACCOUNT, 'b'],
    ['a', SYSTEM_ACCOUNT],
  ])('while %s fills the link, %s gets half of the limit', async (first, second) => {
    const node = new Node(2, 2);
    await node.ask(20, { account: first });
    await node.ask(20, { account: second });
    expect(node.running).toHaveLength(15);
  });

  test('the waits for the link and for memory together end after 20 s', async () => {
    const node = new Node(2, 2);
    await node.ask(10);
    await node.ask(1, { bytes: 1024 * MIB, ms: 15_000 });
    node.running.pop()!.release();
    await node.clock.advance(4_000);
    expect(node.refusals).toHaveLength(reserve === 'reserveUpload' ? 0 : 1);
    await node.clock.advance(2_000);
    expect(node.refusals).toEqual(['overloaded']);
  });

  test('a transfer that gets no memory stops counting', async () => {
    const node = new Node(2, 2);
    await node.ask(10, { bytes: 1024 * MIB });
    await node.clock.advance(60_000);
    expect([node.refusals.length, node.clock.pending]).toEqual([10, 0]);
  });
});
