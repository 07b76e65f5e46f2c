// Declares the claims of a session token (docs/formats.md), and the limits of sessions.

import { count, fields, flag, list, text, type TypeOf } from './stored-fields.ts';

/** Spinifex's sessions begin with `ASIA`, and the cluster's long-lived keys with `PDSK`. */
export const SESSION_ID_PREFIX = 'PDSS';
/** The access key id of a session. */
export const SESSION_ID = `${SESSION_ID_PREFIX}[A-Z2-7]{16}`;
/** Half of the limit for all headers of a request. A session policy of 2,048 characters fits. */
export const SESSION_TOKEN_CHARS_MAX = 4_096;

/** The reply to a revocation names at most this many snapshot schedules. */
export const NAMED_SCHEDULES_MAX = 1_000;

/** The limits of AWS. A source identity has the form of a session name. */
export const SESSION_TAGS_MAX = 50;
export const SESSION_NAME = '[A-Za-z0-9_+=,.@-]{2,64}';

const sessionTagFields = fields({ key: text, value: text }, { transitive: flag });
export type SessionTag = TypeOf<typeof sessionTagFields>;

/** What the caller or its provider has stated about a session. */
export interface SessionAttributes {
  /** Never empty. */
  readonly tags?: readonly SessionTag[];
  readonly sourceIdentity?: string;
  readonly ignoredClaims?: boolean;
}

export const assumedRoleFields = fields(
  {
    name: text,
    /** The `id` and `generation` of the role's record when the caller was admitted to the role. */
    id: text,
    generation: count,
    sessionName: text,
  },
  {
    /** The session policy, as JSON. */
    policy: text,
    /** `provider` is the `providerName` of the issuer, and `providerId` the `id` of its record. */
    webIdentity: fields({ provider: text, providerId: text, subject: text, audience: text }, {}),
    /** The principal ARN of the caller of AssumeRole. */
    assumedBy: text,
    /** The id of that caller, if it was a session. The session of a key has the ARN of the key. */
    assumedBySession: text,
    tags: list(sessionTagFields),
    sourceIdentity: text,
    /** The role ignored the tags or source identity of a token. */
    ignoredClaims: flag,
  },
);
export type AssumedRole = TypeOf<typeof assumedRoleFields>;

const federatedUserFields = fields({ name: text }, { tags: list(sessionTagFields) });
/** The user of a session from GetFederationToken. */
export type FederatedUser = TypeOf<typeof federatedUserFields>;

export const sessionFields = fields(
  { id: text, account: text, issuedMs: count, expiresMs: count, epoch: text },
  {
    role: assumedRoleFields,
    /**
     * With `role`: who began its chain of sessions (auth/sessions/holders.ts), and the revision of the last
     * revocation of that holder before the session, or 0. Absent in a token from below cluster version 4.
     */
    holder: fields({ id: text, revocation: count }, {}),
    /**
     * The revocation clock at the time of issue. It ends the session before a revocation of it is removed,
     * whatever a wall clock says. Written from cluster version 5 on.
     */
    hour: count,
    /** `secretDigest` ends the session when the configuration gives the key another secret. */
    key: fields({ id: text, secretDigest: text }, { policy: text, federatedUser: federatedUserFields }),
  },
);

/** It has either `role` or `key`. `epoch` is `RevokedSessionTable.epoch` at the time of issue. */
export type SessionClaims = TypeOf<typeof sessionFields>;

/** The ARN of a role's session. */
export function assumedRoleArn(account: string, { name, sessionName }: AssumedRole): string {
  return `arn:aws:sts::${account}:assumed-role/${name}/${sessionName}`;
}

export function federatedUserArn(account: string, { name }: FederatedUser): string {
  return `arn:aws:sts::${account}:federated-user/${name}`;
}

export function sessionTagValue(tags: readonly SessionTag[], lowerCaseKey: string): string | undefined {
  return tags.find(({ key }) => key.toLowerCase() === lowerCaseKey)?.value;
}

/** The `aws:userid` and `AssumedRoleId` of a role's session. */
export function assumedRoleId({ id, sessionName }: AssumedRole): string {
  return `${id}:${sessionName}`;
}
