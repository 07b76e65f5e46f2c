// Issues sessions, and resolves a session token to an identity with the present state of its role or key.
//
// Issuing a session writes nothing, so it works on every node at once, and many short jobs cannot fill the
// metadata. Its token (session-tokens.ts) holds no permissions, because they would outlive a change of the
// role. The price is that sessions cannot be listed, that every request carries a token of 200 to 4,096
// characters, and that a gateway without a view cannot refuse a revoked session itself. The gateway passes
// the token to the node, under the signature of the request's origin.
//
// Any change of a role, a provider or a revocation repeats the reads in progress, ends all waiting watch
// polls, and delays signed replies until the read leases have expired. Such changes are rare, so tracking
// them for each caller would gain little.
//
// Invariants:
//   1. Only a token yields the identity of a session. Its ARN alone yields nothing of the role.
//   2. Nothing derived from a role or a key is used after its record has changed.
//   3. A session of a role is refused only by a current view, so it works at once on a node whose view lags.
//   4. A session does not outlast the credential that obtained it, so chaining roles extends no access.

import { hash } from 'node:crypto';
import { keyIdText } from '../../base/core/ids.ts';
import type { AccessKeyRecord } from '../../contracts/records.ts';
import {
  SESSION_SECONDS_MAX,
  type ProviderTable,
  type RevokedSessionTable,
  type RoleRecord,
  type RoleTable,
} from '../../contracts/roles.ts';
import { deniedBecause, S3Error } from '../../contracts/s3-errors.ts';
import {
  federatedUserArn,
  SESSION_ID_PREFIX,
  type AssumedRole,
  type FederatedUser,
  type SessionClaims,
} from '../../contracts/sessions.ts';
import { assert } from '../../base/core/assert.ts';
import { getOrCreate } from '../../base/core/maps.ts';
import { whenResolved, type MaybePromise } from '../../base/core/maybe-promise.ts';
import type { Clock } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { Random } from '../../base/platform/random.ts';
import type { Credential, CredentialSource } from '../credentials.ts';
import { expiryOf, type Identity, type IdentitySource } from '../identity.ts';
import { holderOfCaller, holderOfRole } from './holders.ts';
import type { OpenedSession, SessionTokens } from './session-tokens.ts';
import { assumedRecord, roleIdentity, roleKeyExpiryMs, withSessionPolicy } from './role-identity.ts';
import { isFutureStamp } from '../../base/core/time-stamps.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';

/** The records on which the validity of a session depends. */
export interface SessionTables {
  readonly roles: Pick<RoleTable, 'get' | 'catchUp'>;
  readonly providers: Pick<ProviderTable, 'get'>;
  readonly revokedSessions: Pick<
    RevokedSessionTable,
    'has' | 'revisionOf' | 'timeOf' | 'epoch' | 'hour' | 'hasForgotten'
  >;
  readonly members: { readonly finalizedMs: number };
}

export interface SessionsOptions extends Pick<Runtime, 'logger' | 'random'> {
  readonly tokens: SessionTokens;
  readonly tables: SessionTables;
  /** The keys of the configuration and those created at run time, but not Spinifex's. */
  readonly keys: CredentialSource & IdentitySource;
  readonly spinifex?: IdentitySource | undefined;
  readonly clock: Pick<Clock, 'nowMs'>;
}

interface KeySessionRequest {
  /** A long-lived key. */
  readonly accessKeyId: string;
  /** A session policy, as JSON. */
  readonly policy?: string | undefined;
  readonly federatedUser?: FederatedUser;
}

interface RoleSessionRequest {
  readonly role: AssumedRole;
  /** It continues a session from below cluster version 4, and must be judged like that. Default false. */
  readonly lacksHolder?: boolean;
  /** For a sign-in: the earliest time at which the provider may have issued the token. */
  readonly signedInMs?: number | undefined;
}

export type SessionRequest = {
  readonly account: string;
  readonly durationSeconds: number;
  /** The caller that requests the session. Absent for a web identity and for the node itself. */
  readonly caller?: Identity | undefined;
} & (RoleSessionRequest | KeySessionRequest);

/** `source` is the role's record or the key's identity, from which the identity was derived. */
interface Derived {
  readonly source: RoleRecord | Identity;
  readonly identity: Identity;
}

const ID_CHARACTERS = 16;
const SECRET_DIGEST_CHARACTERS = 16;
const KEY_ENDED = 'its access key is no longer valid';

export class Sessions {
  readonly #options: SessionsOptions;
  readonly #derived = new WeakMap<OpenedSession | AccessKeyRecord, Derived>();
  readonly #secretDigests = new WeakMap<Credential, string>();

  constructor(options: SessionsOptions) {
    this.#options = options;
  }

  /** The id of the metadata's history (metadata/recovery/history.ts). Empty before the first recovery. */
  get metadataEpoch(): string {
    return this.#options.tables.revokedSessions.epoch();
  }

  /**
   * Creates a session, and stores nothing. The caller has checked the trust policy, the duration and the
   * session policy. Throws `PackedPolicyTooLarge`, or `AccessDenied` for a key that is not the cluster's own.
   */
  async issueSession(request: SessionRequest): Promise<OpenedSession> {
    const { tokens, tables, clock, random } = this.#options;
    const { account, durationSeconds, caller } = request;
    assert(durationSeconds > 0 && durationSeconds <= SESSION_SECONDS_MAX, 'a session has a limited duration');
    const source =
      'role' in request ? this.#roleClaims(request, caller) : await this.#keyClaim(account, request);
    const issuedMs = Math.floor(clock.nowMs());
    // Clients are told the end in whole seconds.
    const endMs = Math.min(issuedMs + durationSeconds * 1000, (caller && expiryOf(caller)) ?? Infinity);
    const expiresMs = Math.floor(endMs / 1000) * 1000;
    const epoch = tables.revokedSessions.epoch();
    const hour = tables.revokedSessions.hour();
    return tokens.create(
      {
        id: newSessionId(random),
        account,
        issuedMs,
        expiresMs,
        epoch,
        hour,
        ...source,
      },
      random,
    );
  }

  /** Throws `InvalidToken`, `ExpiredToken`, or `AccessDenied` if the session has ended before its time. */
  identityOf(token: string, heldMs = 0): MaybePromise<Identity> {
    const { tokens, tables } = this.#options;
    const session = tokens.openSession(token, heldMs);
    const viewed = this.#resolve(session, heldMs);
    if (typeof viewed !== 'string') return viewed;
    return tables.roles.catchUp().then(() => {
      const current = this.#resolve(session, heldMs);
      if (typeof current === 'string') throw sessionEnded(current);
      return current;
    });
  }

  /** The identity of an access key that a session of the role created; undefined if the key has ended. */
  identityOfRoleKey(key: AccessKeyRecord, role: AssumedRole, heldMs = 0): MaybePromise<Identity | undefined> {
    const { tables, spinifex, clock } = this.#options;
    const { account } = key;
    const record = assumedRecord(tables, account, role);
    if (typeof record === 'string') return undefined;
    const expiresMs = roleKeyExpiryMs(key, record, tables.members.finalizedMs);
    if (expiresMs <= clock.nowMs() - heldMs) return undefined;
    const cached = this.#cached(key, record);
    const isCurrent = cached !== undefined && (cached.keyExpiresMs ?? Infinity) === expiresMs;
    const identity = isCurrent ? cached : this.#deriveRoleKey(key, role, record, expiresMs);
    const ofSpinifex = spinifex?.identityOf(account, identity.caller.arns[0]);
    return whenResolved(ofSpinifex, (theirs) => (theirs === undefined ? identity : undefined));
  }

  #deriveRoleKey(key: AccessKeyRecord, role: AssumedRole, record: RoleRecord, expiresMs: number): Identity {
    const identity = {
      ...roleIdentity(record, asIssued(role, key.derived?.issuedMs !== undefined), this.#options.logger),
      ...(expiresMs < Infinity && { keyExpiresMs: expiresMs }),
      keyIssuedMs: key.derived?.issuedMs ?? isoTimeMs(key.created),
    };
    this.#derived.set(key, { source: record, identity });
    return identity;
  }

  #roleClaims(
    { role, lacksHolder = false, signedInMs }: RoleSessionRequest,
    caller: Identity | undefined,
  ): Pick<SessionClaims, 'role' | 'holder'> {
    // A revocation that has arrived since the caller was checked must also end the new session.
    const inherited = caller?.session?.holder;
    if (inherited !== undefined) return { role, holder: inherited };
    const id = caller === undefined ? holderOfRole(role) : holderOfCaller(caller);
    const revocation = this.#revocationOf(id);
    if (signedInMs !== undefined) this.#requireAfterRevocation(id, signedInMs);
    return !lacksHolder || revocation !== undefined
      ? { role, holder: { id, revocation: revocation ?? 0 } }
      : { role };
  }

  #requireAfterRevocation(holder: string, signedInMs: number): void {
    const { tables, clock } = this.#options;
    const revokedMs = tables.revokedSessions.timeOf(holder) ?? -Infinity;
    if (signedInMs > revokedMs) return;
    throw new S3Error(
      'InvalidIdentityToken',
      isFutureStamp(revokedMs, clock.nowMs())
        ? 'The subject was revoked at an unknown time. Ask the operator to revoke the subject again, and then get a new token.'
        : 'The subject was revoked, and the iat claim of the token is not clearly later. Get a new token.',
    );
  }

  #revocationOf(holder: string): number | undefined {
    const { revokedSessions } = this.#options.tables;
    return revokedSessions.has(holder) ? revokedSessions.revisionOf(holder) : undefined;
  }

  async #keyClaim(
    account: string,
    { accessKeyId: id, policy, federatedUser }: KeySessionRequest,
  ): Promise<Pick<SessionClaims, 'key'>> {
    const credential = await this.#options.keys.find(id);
    if (credential?.accountId !== account)
      throw deniedBecause('Only a long-lived access key of this store can get a session token.');
    const limits = { ...(policy !== undefined && { policy }), ...(federatedUser && { federatedUser }) };
    return { key: { id, secretDigest: secretDigestOf(credential), ...limits } };
  }

  /** A string is the reason for which the session has ended, according to the view. */
  #resolve(session: OpenedSession, heldMs: number): MaybePromise<Identity> | string {
    const { tables } = this.#options;
    const { revokedSessions } = tables;
    const { id, account, epoch, hour, role, holder } = session.claims;
    if (revokedSessions.has(id)) return 'it was revoked';
    if (revokedSessions.epoch() !== epoch) return 'the metadata was restored after it was issued';
    if (hour !== undefined && revokedSessions.hasForgotten(hour))
      return 'it is older than any session can be';
    if (role === undefined) return this.#ofKey(session, heldMs);
    const revocation = this.#revocationOf(holder?.id ?? holderOfRole(role));
    if (revocation !== undefined && revocation !== holder?.revocation)
      return 'its subject or key was revoked';
    const record = assumedRecord(tables, account, role);
    return typeof record === 'string' ? record : this.#ofRole(session, role, record);
  }

  #ofRole(session: OpenedSession, role: AssumedRole, record: RoleRecord): MaybePromise<Identity> {
    const { spinifex, logger } = this.#options;
    const hasHolder = session.claims.holder !== undefined;
    const identity =
      this.#cached(session, record) ??
      this.#remember(session, record, roleIdentity(record, asIssued(role, hasHolder), logger));
    if (spinifex === undefined) return identity;
    // A policy that names the ARN may mean Spinifex's role.
    return whenResolved(spinifex.identityOf(record.account, session.credential.principalArn), (theirs) => {
      if (theirs === undefined) return identity;
      throw sessionEnded(
        theirs === 'suspended' ? 'its account is suspended' : 'Spinifex has a role of that name',
      );
    });
  }

  #ofKey(session: OpenedSession, heldMs: number): MaybePromise<Identity> {
    const { keys } = this.#options;
    const { account, key } = session.claims;
    // The identity is that of the key's user, so it stays the same when only the secret changes.
    return whenResolved(key && keys.find(key.id, undefined, heldMs), (found) => {
      const digest = found && getOrCreate(this.#secretDigests, found, () => secretDigestOf(found));
      if (key === undefined || digest !== key.secretDigest) throw sessionEnded(KEY_ENDED);
      return whenResolved(keys.identityOf(account, session.credential.principalArn, heldMs), (ofKey) => {
        if (typeof ofKey !== 'object') throw sessionEnded(KEY_ENDED);
        return this.#cached(session, ofKey) ?? this.#deriveFromKey(session, ofKey);
      });
    });
  }

  #deriveFromKey(session: OpenedSession, ofKey: Identity): Identity {
    const { logger } = this.#options;
    const { account, key } = session.claims;
    const federated = key?.federatedUser && { federatedArn: federatedUserArn(account, key.federatedUser) };
    const identity = { ...ofKey, caller: { ...ofKey.caller, ...federated } };
    return this.#remember(session, ofKey, withSessionPolicy(identity, key?.policy, logger));
  }

  #cached(credential: OpenedSession | AccessKeyRecord, source: Derived['source']): Identity | undefined {
    const known = this.#derived.get(credential);
    return known?.source === source ? known.identity : undefined;
  }

  #remember(session: OpenedSession, source: Derived['source'], derived: Identity): Identity {
    const identity = { ...derived, session: session.claims };
    this.#derived.set(session, { source, identity });
    return identity;
  }
}

/** Below cluster version 4, every role ignored a token's tags, and nothing recorded that it had. */
function asIssued(role: AssumedRole, hasHolder: boolean): AssumedRole {
  return hasHolder || (role.tags ?? role.sourceIdentity) !== undefined
    ? role
    : { ...role, ignoredClaims: true };
}

function newSessionId(random: Random): string {
  return SESSION_ID_PREFIX + keyIdText(random.bytes(ID_CHARACTERS));
}

function sessionEnded(reason: string): S3Error {
  return deniedBecause(`The session is not valid: ${reason}. Get new credentials.`);
}

function secretDigestOf({ secretAccessKey }: Credential): string {
  return hash('sha256', secretAccessKey, 'base64url').slice(0, SECRET_DIGEST_CHARACTERS);
}
