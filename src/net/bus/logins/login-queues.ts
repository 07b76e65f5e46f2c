// Sorts the messages of logins into a queue for each account, before the client library decodes them.
//
// NATS delivers the messages of all tenants in one sequence. Finding the end of a message costs a small part
// of decoding and answering it, so a node reads the socket at once and paces only the decoding. It thereby
// knows exactly what each account has waiting, and no account waits behind the backlog of another. A client
// that awaits its replies never has more waiting than it has requests in flight, however fast it is.
//
// Invariants:
//   Q1. Accounts take turns, and the messages of one account keep their order.
//   Q2. The message that exceeds a limit has its account's main sender reported, whose messages are dropped.
//   Q3. A PONG follows every message that arrived before it, because `flush` and `drain` rely on that.

import { MIB } from '../../../base/core/limits.ts';
import { nextTurn, type TimeoutClock } from '../../../base/platform/clock.ts';
import { settled } from '../../../base/platform/task.ts';
import { ReadPacer, type PacedSocket } from '../read-pacer.ts';
import { SenderTotals, type FloodGuard, type Sender } from './floods.ts';
import { publisherOf } from './login-subjects.ts';

const ACCOUNT_BYTES_MAX = 16 * MIB;
const TOTAL_BYTES_MAX = 128 * MIB;
/** Small messages cost a node more than their size suggests. */
const MESSAGE_BYTES_MIN = 1024;
/** While more messages of an account wait, a node refuses its requests, which costs less than serving. */
const SERVED_MESSAGES_MAX = 1024;
/**
 * For one turn of the event loop, which reads up to 2 MiB of a socket. Reading outruns decoding, so a backlog
 * forms here, where it is counted, and not in the server.
 */
const BATCH_BYTES = MIB / 2;
const BATCH_MESSAGES = 64;
const NEWLINE = 0x0a;
const LINE_END_BYTES = 2;
const NOTHING = Buffer.alloc(0);

interface Waiting {
  readonly sender: Sender;
  readonly bytes: Buffer;
  /** The position among all messages of the socket. */
  readonly number: number;
}

interface Queue {
  messages: Waiting[];
  cost: number;
}

/** One for each socket. */
export class LoginQueues {
  readonly #guard: FloodGuard;
  /** By account, in the order of their turns. No queue is empty. */
  readonly #queues = new Map<string, Queue>();
  readonly #pongs: { readonly line: Buffer; readonly after: number }[] = [];
  /** The other lines of the protocol, which do not wait. */
  readonly #lines: Buffer[] = [];
  #totalCost = 0;
  #arrived = 0;
  /** The beginning of a line whose end has not come yet. */
  #held = NOTHING;
  /** The message whose payload is arriving. It is undefined if that is dropped. */
  #open: { readonly sender: Sender; readonly pieces: Buffer[] } | undefined;
  #missingBytes = 0;

  constructor(guard: FloodGuard) {
    this.#guard = guard;
  }

  isCrowded(account: string): boolean {
    return (this.#queues.get(account)?.messages.length ?? 0) > SERVED_MESSAGES_MAX;
  }

  /** Consumes `reads` as they arrive, and yields their messages at the pace of read-pacer.ts. */
  async *pace(
    reads: AsyncIterable<Uint8Array>,
    socket: Pick<PacedSocket, 'writableLength' | 'destroyed'>,
    clock: TimeoutClock,
  ): AsyncGenerator<Uint8Array> {
    const state = { isPaused: false, hasEnded: false, wake: (): void => undefined };
    const gate: PacedSocket = {
      pause: () => void (state.isPaused = true),
      resume: () => {
        state.isPaused = false;
        state.wake();
      },
      get writableLength() {
        return socket.writableLength;
      },
      get destroyed() {
        return socket.destroyed;
      },
    };
    const pacer = new ReadPacer(gate, clock);
    const reading = (async () => {
      try {
        for await (const bytes of reads) {
          this.add(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength));
          state.wake();
        }
      } finally {
        state.hasEnded = true;
        state.wake();
      }
    })();
    settled(reading, 'it is awaited below');
    while (!state.hasEnded) {
      const batch = state.isPaused ? undefined : this.take();
      if (batch === undefined) {
        await new Promise<void>((resolve) => (state.wake = resolve));
        continue;
      }
      pacer.begin();
      yield batch;
      pacer.end();
      await nextTurn();
    }
    // The server's last line says why it has closed the connection.
    yield* this.#lines;
    await reading;
  }

  /** Takes the bytes of one read. The server writes the control lines, so they are well formed. */
  add(read: Buffer): void {
    const bytes = this.#held.length === 0 ? read : Buffer.concat([this.#held, read]);
    let at = this.#missingBytes > 0 ? this.#continueMessage(bytes, 0) : 0;
    for (let end = bytes.indexOf(NEWLINE, at) + 1; end > 0; end = bytes.indexOf(NEWLINE, at) + 1) {
      const line = bytes.toString('latin1', at, end - LINE_END_BYTES);
      if (line.startsWith('MSG ') || line.startsWith('HMSG ')) {
        this.#beginMessage(line, end - at);
        at = this.#continueMessage(bytes, at);
        continue;
      }
      const copy = Buffer.from(bytes.subarray(at, end));
      if (line === 'PONG') this.#pongs.push({ line: copy, after: this.#arrived });
      else this.#lines.push(copy);
      at = end;
    }
    this.#held = at === bytes.length ? NOTHING : Buffer.from(bytes.subarray(at));
  }

  /** The next bytes for the library; undefined if nothing waits. */
  take(): Buffer | undefined {
    const batch = this.#lines.splice(0);
    let bytes = 0;
    // An entry that is added again is visited again, after the others.
    for (const [account, queue] of this.#queues) {
      const message = queue.messages.shift();
      this.#queues.delete(account);
      if (queue.messages.length > 0) this.#queues.set(account, queue);
      if (message === undefined) continue;
      this.#charge(queue, -costOf(message));
      if (this.#guard.drops(message.sender)) continue;
      batch.push(message.bytes);
      bytes += message.bytes.length;
      if (bytes >= BATCH_BYTES || batch.length >= BATCH_MESSAGES) break;
    }
    batch.push(...this.#takePongs());
    return batch.length > 1 ? Buffer.concat(batch) : batch[0];
  }

  #takePongs(): Buffer[] {
    if (this.#pongs.length === 0) return [];
    let oldest = Infinity;
    for (const { messages } of this.#queues.values())
      oldest = Math.min(oldest, messages[0]?.number ?? oldest);
    const due = this.#pongs.filter(({ after }) => after < oldest).length;
    return this.#pongs.splice(0, due).map(({ line }) => line);
  }

  #beginMessage(line: string, lineBytes: number): void {
    const start = line.indexOf(' ') + 1;
    const sender = this.#guard.senderOf(publisherOf(line.slice(start, line.indexOf(' ', start))));
    this.#missingBytes = lineBytes + Number(line.slice(line.lastIndexOf(' ') + 1)) + LINE_END_BYTES;
    this.#open = this.#guard.drops(sender) ? undefined : { sender, pieces: [] };
  }

  /** Returns the offset after what belongs to the message. */
  #continueMessage(bytes: Buffer, at: number): number {
    const end = Math.min(at + this.#missingBytes, bytes.length);
    this.#missingBytes -= end - at;
    const open = this.#open;
    open?.pieces.push(bytes.subarray(at, end));
    if (open === undefined || this.#missingBytes > 0) return end;
    this.#open = undefined;
    this.#arrived += 1;
    // The copy keeps a small message from holding a whole read in memory.
    this.#enqueue({ sender: open.sender, bytes: Buffer.concat(open.pieces), number: this.#arrived });
    return end;
  }

  #enqueue(message: Waiting): void {
    const { account } = message.sender;
    const queue = this.#queues.get(account) ?? { messages: [], cost: 0 };
    this.#queues.set(account, queue);
    queue.messages.push(message);
    this.#charge(queue, costOf(message));
    if (queue.cost > ACCOUNT_BYTES_MAX) {
      this.#cut(queue, `its account had more than ${ACCOUNT_BYTES_MAX / MIB} MiB of messages`);
    } else if (this.#totalCost > TOTAL_BYTES_MAX) {
      const largest = [...this.#queues.values()].reduce((a, b) => (b.cost > a.cost ? b : a));
      this.#cut(largest, `its account had the largest part of ${TOTAL_BYTES_MAX / MIB} MiB of messages`);
    }
  }

  #cut(queue: Queue, amount: string): void {
    const totals = new SenderTotals();
    for (const message of queue.messages) totals.add(message.sender, costOf(message));
    const main = totals.largest(0);
    if (main === undefined) return;
    this.#guard.report({ ...main, reason: `${amount} waiting for one node` });
    queue.messages = queue.messages.filter(({ sender }) => sender.user !== main.user);
    this.#charge(queue, queue.messages.reduce((sum, message) => sum + costOf(message), 0) - queue.cost);
    if (queue.messages.length === 0) this.#queues.delete(main.account);
  }

  #charge(queue: Queue, cost: number): void {
    queue.cost += cost;
    this.#totalCost += cost;
  }
}

function costOf({ bytes }: Waiting): number {
  return Math.max(bytes.length, MESSAGE_BYTES_MIN);
}
