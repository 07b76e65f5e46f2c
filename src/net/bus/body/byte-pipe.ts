// The handshake of a pipe: a direct stream, normally QUIC, that carries one body and bypasses the NATS
// servers.
//
// The caller presents its ticket, and the node admits it with one byte. The sender then writes the body and
// the end record (body-stream.ts), and ends the stream. Pings, probes, aborts and the final reply stay on
// NATS. ticket-registry.ts decides who may open a pipe.
//
//   ticket frame   version (1 byte) | ticket (32) | length of the subject (2, big endian) | data subject,
//                  empty for an upload
//   admission      one byte, ADMITTED; the node rejects a ticket by aborting the stream

import { PredastoreError } from '../../../base/core/errors.ts';
import { ownerOf } from '../logins/login-subjects.ts';
import { isReplySubject } from './body-stream.ts';
import { PROTOCOL_VERSION } from '../rpc/envelope.ts';

/** A stream of `transport/`, declared again here because bus/ may not import that module. */
export interface BytePipe {
  /** Resolves when the bytes are accepted and copied: back-pressure. */
  write(bytes: Uint8Array): Promise<void>;
  end(last?: Uint8Array): Promise<void>;
  /** The next bytes, or null at the end. */
  read(): Promise<Uint8Array | null>;
  abort(reason: Error): void;
}

export const TICKET_BYTES = 32;
/** An end record names three digests at most. */
export const END_RECORD_BYTES_MAX = 4 * 1024;
/** How long to wait, after a pipe fails, for a more specific error to arrive over NATS. */
export const PIPE_ERROR_GRACE_MS = 1_000;
const ADMITTED = 1;
const SUBJECT_LENGTH_BYTES = 2;
const SUBJECT_BYTES_MAX = 512;
const EMPTY = new Uint8Array(0);

/** Reads a pipe in portions of the requested size. */
export class PipeReader {
  readonly #pipe: BytePipe;
  #rest: Uint8Array = EMPTY;

  constructor(pipe: BytePipe) {
    this.#pipe = pipe;
  }

  /** At most `bytesMax` bytes, or null at the end. */
  async portion(bytesMax: number): Promise<Uint8Array | null> {
    while (this.#rest.length === 0) {
      const read = await this.#pipe.read();
      if (read === null) return null;
      this.#rest = read;
    }
    const taken = this.#rest.subarray(0, bytesMax);
    this.#rest = this.#rest.subarray(taken.length);
    return taken;
  }

  /** Reads exactly `bytes` bytes. Throws `peer-protocol` if the pipe ends earlier. */
  async exactly(bytes: number): Promise<Buffer> {
    const taken = Buffer.alloc(bytes);
    for (let at = 0; at < bytes;) {
      const portion = await this.portion(bytes - at);
      if (portion === null) throw new PredastoreError('peer-protocol', 'a pipe ended too early');
      taken.set(portion, at);
      at += portion.length;
    }
    return taken;
  }

  /** Everything up to the end; throws `peer-protocol` beyond `bytesMax`. */
  async all(bytesMax: number): Promise<Buffer> {
    const portions: Uint8Array[] = [];
    let bytes = 0;
    for (;;) {
      const portion = await this.portion(bytesMax + 1);
      if (portion === null) return Buffer.concat(portions);
      bytes += portion.length;
      if (bytes > bytesMax)
        throw new PredastoreError('peer-protocol', 'a pipe has excess bytes after its body');
      portions.push(portion);
    }
  }

  abort(reason: Error): void {
    this.#pipe.abort(reason);
  }
}

export interface PresentedTicket {
  readonly ticket: Buffer;
  /** Data subject of a caller that receives. */
  readonly to: string | undefined;
}

/** The first frame that a caller sends. `to` is empty for an upload. */
export function ticketFrame(ticket: Uint8Array, to: string): Buffer {
  const subject = Buffer.from(to, 'latin1');
  const frame = Buffer.alloc(1 + TICKET_BYTES + SUBJECT_LENGTH_BYTES + subject.length);
  frame.writeUInt8(PROTOCOL_VERSION, 0);
  frame.set(ticket, 1);
  frame.writeUInt16BE(subject.length, 1 + TICKET_BYTES);
  frame.set(subject, 1 + TICKET_BYTES + SUBJECT_LENGTH_BYTES);
  return frame;
}

/** Reads the ticket frame on the node. Throws `peer-protocol` if it is malformed. */
export async function readTicketFrame(reader: PipeReader): Promise<PresentedTicket> {
  const head = await reader.exactly(1 + TICKET_BYTES + SUBJECT_LENGTH_BYTES);
  const subjectBytes = head.readUInt16BE(1 + TICKET_BYTES);
  if (head.readUInt8(0) !== PROTOCOL_VERSION || subjectBytes > SUBJECT_BYTES_MAX) {
    throw new PredastoreError('peer-protocol', 'the ticket frame is malformed or has an unsupported version');
  }
  const to = (await reader.exactly(subjectBytes)).toString('latin1');
  if (to !== '' && !isReplySubject(to, ownerOf(to))) {
    throw new PredastoreError('peer-protocol', 'the data subject in the ticket frame is not allowed');
  }
  return { ticket: head.subarray(1, 1 + TICKET_BYTES), to: to === '' ? undefined : to };
}

export function admission(): Uint8Array {
  return Uint8Array.of(ADMITTED);
}

/** Resolves when the node admits the ticket. */
export async function readAdmission(reader: PipeReader): Promise<void> {
  const [answer] = await reader.exactly(1);
  if (answer !== ADMITTED)
    throw new PredastoreError('peer-protocol', 'the node sent an invalid response to the ticket');
}
