// Tickets: good once, for a while, for whom they were granted; and no more of them than there is room for.

import { beforeEach, expect, test } from '@jest/globals';
import { ticketFrame, type BytePipe } from '../../../../src/net/bus/body/byte-pipe.ts';
import { TicketRegistry, type TicketHolder } from '../../../../src/net/bus/body/ticket-registry.ts';
import {
  TICKET_TTL_MS,
  TICKET_PRESENT_MS,
  TICKETS_MAX,
  TICKETS_PER_CLIENT_MAX,
  TICKETS_PRESENTED_MAX,
  TICKETS_PRESENTED_PER_CLIENT_MAX,
} from '../../../../src/base/core/limits.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { TestClock } from '../../../support/test-clock.ts';

const ALICE = 'a1'.repeat(32);
const BOB = 'b0'.repeat(32);

let clock: TestClock;
let registry: TicketRegistry;
let taken: string[];

beforeEach(() => {
  clock = new TestClock();
  taken = [];
  const place = { address: '192.0.2.1:9992', peer: 'c0'.repeat(32) };
  registry = new TicketRegistry({ clock, random: systemRandom, logger: silentLogger, ...place });
});

const holder = (name: string, node: TicketHolder['node'] = 'sends'): TicketHolder => ({
  node,
  take: (_pipe, _reader, to) => taken.push(`${name} ${to ?? '-'}`) > 0,
});

/** A pipe on which the peer sends `said`, in pieces, and then nothing. */
class SpokenPipe implements BytePipe {
  readonly written: number[] = [];
  ended = false;
  aborted: Error | undefined;
  readonly #said: Uint8Array[];

  constructor(...said: Uint8Array[]) {
    this.#said = said;
  }

  write(bytes: Uint8Array): Promise<void> {
    this.written.push(...bytes);
    return Promise.resolve();
  }

  end(last?: Uint8Array): Promise<void> {
    this.written.push(...(last ?? []));
    this.ended = true;
    return Promise.resolve();
  }

  read(): Promise<Uint8Array | null> {
    const next = this.#said.shift();
    return next === undefined ? new Promise(() => undefined) : Promise.resolve(next);
  }

  abort(reason: Error): void {
    this.aborted ??= reason;
  }
}

async function present(ticket: string | Uint8Array, client: string, to = '_INBOX.x'): Promise<SpokenPipe> {
  const bytes = typeof ticket === 'string' ? Buffer.from(ticket, 'base64url') : ticket;
  const frame = ticketFrame(bytes, to);
  const pipe = new SpokenPipe(frame.subarray(0, 7), frame.subarray(7, 34), frame.subarray(34));
  registry.receive(pipe, client);
  await clock.advance(0);
  return pipe;
}

test('a ticket is valid once and only for its client, who is admitted only while it is valid', async () => {
  expect(registry.isExpected(ALICE)).toBe(false);
  const { ticket } = registry.grant(ALICE, holder('body'))!.header;
  expect([registry.isExpected(ALICE), registry.isExpected(BOB)]).toEqual([true, false]);
  expect((await present(ticket, BOB)).aborted).toMatchObject({ code: 'peer-rejected' });
  const pipe = await present(ticket, ALICE);
  expect([pipe.written, pipe.ended, pipe.aborted, taken]).toEqual([[1], false, undefined, ['body _INBOX.x']]);
  expect((await present(ticket, ALICE)).aborted).toMatchObject({ code: 'peer-rejected' });
  expect([registry.isExpected(ALICE), registry.open]).toEqual([false, 0]);
});

test('a receiving node only acknowledges the ticket, and a sending node requires a destination', async () => {
  const { ticket } = registry.grant(ALICE, holder('upload', 'receives'))!.header;
  const pipe = await present(ticket, ALICE, '');
  expect([pipe.written, pipe.ended, taken]).toEqual([[1], true, ['upload -']]);
  const download = registry.grant(ALICE, holder('download'))!.header;
  expect((await present(download.ticket, ALICE, '')).aborted).toMatchObject({ code: 'peer-protocol' });
});

test('a ticket is invalid after it expires, when it is withdrawn, and when its body takes another route', async () => {
  const old = registry.grant(ALICE, holder('old'))!;
  await clock.advance(TICKET_TTL_MS);
  expect([registry.isExpected(ALICE), registry.open]).toEqual([false, 0]);
  expect((await present(old.header.ticket, ALICE)).aborted).toMatchObject({ code: 'peer-rejected' });
  const dropped = registry.grant(ALICE, holder('dropped'))!;
  dropped.withdraw();
  dropped.withdraw();
  old.withdraw();
  expect((await present(dropped.header.ticket, ALICE)).aborted).toMatchObject({ code: 'peer-rejected' });
  const elsewhere = registry.grant(ALICE, { node: 'sends', take: () => false })!;
  expect((await present(elsewhere.header.ticket, ALICE)).aborted).toMatchObject({ code: 'cancelled' });
  expect([taken, registry.open]).toEqual([[], 0]);
});

test('tickets are limited in total and per client, and a used ticket frees its slot', async () => {
  const own = Array.from({ length: TICKETS_PER_CLIENT_MAX }, () => registry.grant(ALICE, holder('a')));
  expect(own.every((ticket) => ticket !== undefined)).toBe(true);
  expect(registry.grant(ALICE, holder('a'))).toBeUndefined();
  await present(own[0]!.header.ticket, ALICE);
  expect(registry.grant(ALICE, holder('a'))).toBeDefined();
  let granted = registry.open;
  for (
    let client = 0;
    registry.grant(client.toString(16).padStart(64, '0'), holder('x')) !== undefined;
    client += 1
  )
    granted += 1;
  expect([granted, registry.open]).toEqual([TICKETS_MAX, TICKETS_MAX]);
  await clock.advance(TICKET_TTL_MS);
  expect(registry.open).toBe(0);
});

test('a client that presents no ticket is disconnected, and the number of pending clients is limited', async () => {
  const mute = Array.from({ length: TICKETS_PRESENTED_MAX }, () => new SpokenPipe(Buffer.of(1)));
  const clientOf = (at: number): string =>
    `${at % (TICKETS_PRESENTED_MAX / TICKETS_PRESENTED_PER_CLIENT_MAX)}`;
  for (let at = 0; at < TICKETS_PRESENTED_PER_CLIENT_MAX; at += 1) registry.receive(mute[at]!, '0');
  const own = new SpokenPipe();
  registry.receive(own, '0');
  expect(own.aborted).toMatchObject({ code: 'overloaded' });
  mute.slice(TICKETS_PRESENTED_PER_CLIENT_MAX).forEach((pipe, at) => {
    registry.receive(pipe, `1${clientOf(at)}`);
  });
  const surplus = new SpokenPipe();
  registry.receive(surplus, ALICE);
  expect(surplus.aborted).toMatchObject({ code: 'overloaded' });
  await clock.advance(TICKET_PRESENT_MS - 1);
  expect(mute.filter(({ aborted }) => aborted !== undefined)).toEqual([]);
  await clock.advance(1);
  for (const { aborted } of mute) expect(aborted).toMatchObject({ code: 'peer-stalled' });
  const { ticket } = registry.grant(ALICE, holder('later'))!.header;
  expect((await present(ticket, ALICE)).written).toEqual([1]);
});

test.each([
  ['another version', Buffer.alloc(35, 2)],
  ['an oversized subject', Buffer.concat([Buffer.of(1), Buffer.alloc(32), Buffer.from([0xff, 0xff])])],
])('%s is refused before any of it is stored', async (_what, bytes) => {
  const pipe = new SpokenPipe(bytes);
  registry.receive(pipe, ALICE);
  await clock.advance(0);
  expect(pipe.aborted).toMatchObject({ code: 'peer-protocol' });
});
