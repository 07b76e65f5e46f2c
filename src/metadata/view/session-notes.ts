// Keeps in memory the notes that sessions depend on: roles, providers and revocations.

import type { ProviderRecord, RevocationRecord, RoleRecord } from '../../contracts/roles.ts';
import { PROVIDERS, REVOCATIONS, ROLES } from '../records/kinds.ts';
import { REVOCATION_CLOCK_SUBJECT, SUCCESSION_SUBJECT } from '../subjects.ts';
import { DecodedRows, rowsOfKind } from './decoded-rows.ts';
import { HISTORY_SUBJECT } from './history-notes.ts';

export class SessionNotes {
  /** By `ACCOUNT/NAME`. */
  readonly roles: DecodedRows<RoleRecord>;
  /** By `ACCOUNT/NAME`. */
  readonly providers: DecodedRows<ProviderRecord>;
  /** By access key id: the revocation clock at the time of the revocation. */
  readonly revocations: DecodedRows<RevocationRecord>;
  /** Includes the revocations that cannot be read. */
  readonly #revoked = new Set<string>();
  readonly #clock: DecodedRows<RevocationRecord>;
  #revision = 0;

  constructor(onDamage: (id: string, error: unknown) => void) {
    this.roles = rowsOfKind(ROLES, onDamage);
    this.providers = rowsOfKind(PROVIDERS, onDamage);
    this.revocations = rowsOfKind(REVOCATIONS, onDamage);
    this.#clock = new DecodedRows({ onDamage, decode: REVOCATIONS.decode });
  }

  /** The revocation clock. */
  get hour(): number {
    return this.#clock.get(REVOCATION_CLOCK_SUBJECT)?.record.hour ?? 0;
  }

  /** Counts the changes of these notes, and those of history, which end every session. */
  get revision(): number {
    return this.#revision;
  }

  get revokedCount(): number {
    return this.#revoked.size;
  }

  isRevoked(accessKeyId: string): boolean {
    return this.#revoked.has(accessKeyId);
  }

  /** `row` is undefined when the note was removed. Other notes are ignored. */
  take(subject: string, row: Buffer | undefined): void {
    if (subject === REVOCATION_CLOCK_SUBJECT) this.#clock.take(subject, row);
    const role = ROLES.nameIn(subject);
    const provider = PROVIDERS.nameIn(subject);
    const session = REVOCATIONS.nameIn(subject);
    if (role !== undefined) this.roles.take(role, row);
    else if (provider !== undefined) this.providers.take(provider, row);
    else if (session !== undefined) this.#takeRevocation(session, row);
    else if (subject !== HISTORY_SUBJECT && subject !== SUCCESSION_SUBJECT) return;
    this.#revision += 1;
  }

  clear(): void {
    for (const table of [this.roles, this.providers, this.revocations, this.#revoked, this.#clock])
      table.clear();
    this.#revision += 1;
  }

  #takeRevocation(accessKeyId: string, row: Buffer | undefined): void {
    this.revocations.take(accessKeyId, row);
    if (row === undefined) this.#revoked.delete(accessKeyId);
    else this.#revoked.add(accessKeyId);
  }
}
