// Stores the revocations of sessions and of holders, and removes each once its sessions must have expired.
//
// No wall clock decides that, because one that ran ahead would remove a note early and revive the session.
// The revocation clock is a note that counts hours. A node advances it by compare-and-set after it has seen
// the same count for an hour of its monotonic clock, and only while there are revocations.
//
// A revocation is never refused. Tenants cause one only by deleting a user, so the limit on their number
// applies when a tenant creates a user (features/iam/users.ts).
//
// Invariant: the revocation clock never runs faster than real time, however many nodes advance it.

import {
  SESSION_SECONDS_MAX,
  type RevocationRecord,
  type RevokedSessionTable,
} from '../../contracts/roles.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { Task, warnOfFailure } from '../../base/platform/task.ts';
import { REVOCATIONS } from '../records/kinds.ts';
import { decoded, encodeRecord } from '../records/record-codec.ts';
import { REVOCATION_CLOCK_SUBJECT } from '../subjects.ts';
import { commitAndAwaitView, type TableParts } from './table-parts.ts';

const HOUR_MS = 3_600_000;
/** Allows for an hour that had already begun, and for an issuing node whose clock was hours ahead. */
const MARGIN_HOURS = 12;
const KEPT_HOURS = SESSION_SECONDS_MAX / 3_600 + MARGIN_HOURS;
/** A subject's tokens must have expired too. Those of Kubernetes can last a year. */
const SUBJECT_KEPT_HOURS = 366 * 24;
const POLL_MS = 300_000;

export interface RevokedSessionsParts extends TableParts, Pick<Runtime, 'clock' | 'logger'> {}

export class RevokedSessions implements RevokedSessionTable {
  readonly #parts: RevokedSessionsParts;
  /** The revision of the revocation clock, and when this node first saw it. */
  #seen: { readonly revision: number | undefined; readonly sinceMs: number } | undefined;

  constructor(parts: RevokedSessionsParts) {
    this.#parts = parts;
  }

  has(accessKeyId: string): boolean {
    return this.#parts.view.decoded.sessions.isRevoked(accessKeyId);
  }

  revisionOf(id: string): number {
    // No session from before the damage has this revision.
    return this.#parts.view.decoded.sessions.revocations.get(id)?.revision ?? Number.MAX_SAFE_INTEGER;
  }

  timeOf(id: string): number | undefined {
    if (!this.has(id)) return undefined;
    const found = this.#parts.view.decoded.sessions.revocations.get(id);
    return found === undefined ? Infinity : found.record.atMs;
  }

  epoch(): string {
    return this.#parts.view.decoded.history?.id ?? '';
  }

  hour(): number {
    return this.#parts.view.decoded.sessions.hour;
  }

  hasForgotten(hour: number): boolean {
    return this.#parts.view.decoded.sessions.hour - hour > KEPT_HOURS;
  }

  count(): number {
    return this.#parts.view.decoded.sessions.revokedCount;
  }

  async add(accessKeyId: string): Promise<'added' | 'present'> {
    const hour = await this.#hour();
    if (this.has(accessKeyId)) return 'present';
    await this.#write(accessKeyId, { v: 1, hour });
    return 'added';
  }

  async addHolder(id: string, atMs?: number): Promise<void> {
    const hour = await this.#hour();
    const time = atMs !== undefined && { atMs: Math.floor(atMs) };
    await this.#write(id, { v: 1, hour, ...time });
  }

  async #hour(): Promise<number> {
    return decoded(await this.#parts.read(REVOCATION_CLOCK_SUBJECT), REVOCATIONS.decode)?.record.hour ?? 0;
  }

  async #write(id: string, record: RevocationRecord): Promise<void> {
    const subject = REVOCATIONS.subject(id);
    await commitAndAwaitView(this.#parts, { subject, record: encodeRecord(record), expected: 'any' });
  }

  /** Advances the revocation clock and removes old revocations until `signal` fires. */
  run(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#parts;
    return new Task({
      name: 'removing old session revocations',
      clock,
      signal,
      everyMs: POLL_MS,
      step: () => this.#expire(),
      onFailure: warnOfFailure(logger, 'cannot remove old revocations yet'),
    }).run();
  }

  async #expire(): Promise<void> {
    const { log, view } = this.#parts;
    const { revocations } = view.decoded.sessions;
    if (view.decoded.sessions.revokedCount === 0) return;
    const now = await this.#advanceClock();
    if (now === undefined) return;
    for (const id of revocations.records().keys()) {
      const found = revocations.get(id);
      const keptHours = found?.record.atMs === undefined ? KEPT_HOURS : SUBJECT_KEPT_HOURS;
      if (found === undefined || now - found.record.hour <= keptHours) continue;
      const expected = { revision: found.revision };
      await log.commit({ subject: REVOCATIONS.subject(id), record: undefined, expected });
    }
  }

  /** Returns the new count if this node has advanced the clock. */
  async #advanceClock(): Promise<number | undefined> {
    const { read, log, clock } = this.#parts;
    const stored = decoded(await read(REVOCATION_CLOCK_SUBJECT), REVOCATIONS.decode);
    if (this.#seen === undefined || this.#seen.revision !== stored?.revision)
      this.#seen = { revision: stored?.revision, sinceMs: clock.monotonicMs() };
    if (clock.monotonicMs() - this.#seen.sinceMs < HOUR_MS) return undefined;
    const hour = (stored?.record.hour ?? 0) + 1;
    const outcome = await log.commit({
      subject: REVOCATION_CLOCK_SUBJECT,
      record: encodeRecord({ v: 1, hour }),
      expected: stored === undefined ? 'absent' : { revision: stored.revision },
    });
    return outcome.kind === 'committed' ? hour : undefined;
  }
}
