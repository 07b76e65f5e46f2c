// Keeps in memory the notes that sessions depend on: roles, providers, revocations and the epoch.

import type { ProviderRecord, RevocationRecord, RoleRecord } from '../../contracts/roles.ts';
import { PROVIDERS, REVOCATIONS, ROLES } from '../records/kinds.ts';
import { decodeSuccession } from '../records/record-codec.ts';
import { REVOCATION_CLOCK_SUBJECT, SUCCESSION_SUBJECT } from '../subjects.ts';
import { DecodedRows, rowsOfKind } from './decoded-rows.ts';

export class SessionNotes {
  /** By `ACCOUNT/NAME`. */
  readonly roles: DecodedRows<RoleRecord>;
  /** By `ACCOUNT/NAME`. */
  readonly providers: DecodedRows<ProviderRecord>;
  /** By access key id: the revocation clock at the time of the revocation. */
  readonly revocations: DecodedRows<RevocationRecord>;
  /** Includes the revocations that cannot be read. */
  readonly #revoked = new Set<string>();
  readonly #epochs: DecodedRows<string>;
  readonly #clock: DecodedRows<RevocationRecord>;
  #epoch = '';
  #revision = 0;

  constructor(onDamage: (id: string, error: unknown) => void) {
    this.roles = rowsOfKind(ROLES, onDamage);
    this.providers = rowsOfKind(PROVIDERS, onDamage);
    this.revocations = rowsOfKind(REVOCATIONS, onDamage);
    this.#epochs = new DecodedRows({ onDamage, decode: epochIn });
    this.#clock = new DecodedRows({ onDamage, decode: REVOCATIONS.decode });
  }

  get epoch(): string {
    return this.#epoch;
  }

  /** The revocation clock. */
  get hour(): number {
    return this.#clock.get(REVOCATION_CLOCK_SUBJECT)?.record.hour ?? 0;
  }

  /** Counts the changes that this object has seen. */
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
    else if (subject === SUCCESSION_SUBJECT) this.#takeEpoch(row);
    else return;
    this.#revision += 1;
  }

  clear(): void {
    for (const table of [
      this.roles,
      this.providers,
      this.revocations,
      this.#revoked,
      this.#epochs,
      this.#clock,
    ])
      table.clear();
    this.#epoch = '';
    this.#revision += 1;
  }

  #takeRevocation(accessKeyId: string, row: Buffer | undefined): void {
    this.revocations.take(accessKeyId, row);
    if (row === undefined) this.#revoked.delete(accessKeyId);
    else this.#revoked.add(accessKeyId);
  }

  #takeEpoch(row: Buffer | undefined): void {
    this.#epochs.take(SUCCESSION_SUBJECT, row);
    this.#epoch = row === undefined ? '' : (this.#epochs.get(SUCCESSION_SUBJECT)?.record ?? 'unreadable');
  }
}

/** A restore by an earlier release names no epoch, but also begins one. */
function epochIn(bytes: Buffer): string {
  const { sessionEpoch, from, applied } = decodeSuccession(bytes);
  return sessionEpoch ?? `${from} ${applied}`;
}
