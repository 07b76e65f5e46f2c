// Declares the claims of a session token (docs/formats.md), and the limits of sessions.

import { count, fields, text, type TypeOf } from './stored-fields.ts';

/** Spinifex's sessions begin with `ASIA`, and the cluster's long-lived keys with `PDSK`. */
export const SESSION_ID_PREFIX = 'PDSS';
/** The access key id of a session. */
export const SESSION_ID = `${SESSION_ID_PREFIX}[A-Z2-7]{16}`;
/** Half of the limit for all headers of a request. A session policy of 2,048 characters fits. */
export const SESSION_TOKEN_CHARS_MAX = 4_096;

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
  },
);
export type AssumedRole = TypeOf<typeof assumedRoleFields>;

export const sessionFields = fields(
  { id: text, account: text, issuedMs: count, expiresMs: count, epoch: text },
  {
    role: assumedRoleFields,
    /** `secretDigest` ends the session when the configuration gives the key another secret. */
    key: fields({ id: text, secretDigest: text }, { policy: text }),
  },
);

/** It has either `role` or `key`. `epoch` is `RevokedSessionTable.epoch` at the time of issue. */
export type SessionClaims = TypeOf<typeof sessionFields>;

/** The ARN of a role's session. */
export function assumedRoleArn(account: string, { name, sessionName }: AssumedRole): string {
  return `arn:aws:sts::${account}:assumed-role/${name}/${sessionName}`;
}

/** The `aws:userid` and `AssumedRoleId` of a role's session. */
export function assumedRoleId({ id, sessionName }: AssumedRole): string {
  return `${id}:${sessionName}`;
}
