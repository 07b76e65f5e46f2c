// Declares the operations of AWS's Security Token Service. The names and limits are AWS's.
//
// Source: https://docs.aws.amazon.com/STS/latest/APIReference/API_Operations.html.

import { operation } from '../declaration.ts';
import { ROLE_SESSION_SECONDS, SESSION_SECONDS_MAX } from '../roles.ts';
import { SESSION_TOKEN_CHARS_MAX } from '../sessions.ts';
import { integer, list, object, text } from '../shape.ts';
import { WEB_IDENTITY_TOKEN_CHARS_MAX } from '../web-identity.ts';

const DURATION_SECONDS_MIN = 900;
const ISSUE_ERRORS = ['ExpiredToken', 'InvalidToken', 'ServiceUnavailable'] as const;
const POLICY_ERRORS = ['MalformedPolicyDocument', 'PackedPolicyTooLarge'] as const;

const arn = (about: string) => text([20, 2048], about);

const sessionOptions = {
  RoleSessionName: text(
    [2, 64],
    'Ends the ARN of the session. Default: a name derived from the caller.',
    '^[A-Za-z0-9_+=,.@-]+$',
  ).optional(),
  DurationSeconds: integer(
    [DURATION_SECONDS_MIN, ROLE_SESSION_SECONDS.max],
    "At most the role's limit, and 3600 if the caller is the session of a role. Default: 3600.",
  ).optional(),
  Policy: text([1, 2048], 'A session policy, as JSON. It can only restrict the session.').optional(),
  PolicyArns: list(
    10,
    object({ arn: arn('AdministratorAccess, AmazonS3FullAccess or AmazonS3ReadOnlyAccess of AWS.') }),
    'Managed policies whose statements are added to the session policy.',
  ).optional(),
};

const credentials = object({
  AccessKeyId: text(128, 'Also identifies the session when it is revoked.'),
  SecretAccessKey: text(128),
  SessionToken: text(SESSION_TOKEN_CHARS_MAX),
  Expiration: text(32, 'ISO 8601.'),
});

const assumedRoleUser = object({
  AssumedRoleId: text(256, "The role's id, a colon and the session name."),
  Arn: arn('The principal of the session.'),
});

export const assumeRole = operation('AssumeRole', {
  about: 'Returns temporary credentials for a role whose trust policy admits the caller.',
  support: { partly: 'STS; no session tags, source identity or MFA' },
  action: 'sts:AssumeRole',
  readOnly: true,
  returnsSecret: true,
  errors: [...ISSUE_ERRORS, ...POLICY_ERRORS],
  request: {
    RoleArn: arn("Absent: the session has the rights of the caller's access key, as in MinIO.").optional(),
    ...sessionOptions,
    ExternalId: text([2, 1224], 'The value of `sts:ExternalId`.', '^[A-Za-z0-9_+=,.@:/-]+$').optional(),
  },
  reply: { Credentials: credentials, AssumedRoleUser: assumedRoleUser.optional() },
});

export const assumeRoleWithWebIdentity = operation('AssumeRoleWithWebIdentity', {
  about: 'Exchanges an OpenID Connect token for temporary credentials of a role. It needs no signature.',
  support: { partly: 'STS; no session tags, source identity or OAuth 2.0 access tokens' },
  action: 'sts:AssumeRoleWithWebIdentity',
  readOnly: true,
  returnsSecret: true,
  errors: [
    'ExpiredTokenException',
    'IDPCommunicationError',
    'InvalidIdentityToken',
    'ServiceUnavailable',
    ...POLICY_ERRORS,
  ],
  request: {
    RoleArn: arn('The role.'),
    WebIdentityToken: text([4, WEB_IDENTITY_TOKEN_CHARS_MAX], "A JWT of a provider of the role's account."),
    ...sessionOptions,
  },
  reply: {
    Credentials: credentials,
    SubjectFromWebIdentityToken: text(WEB_IDENTITY_TOKEN_CHARS_MAX, 'The `sub` claim.'),
    AssumedRoleUser: assumedRoleUser,
    Provider: text(2048, 'The ARN of the provider.'),
    Audience: text(2048, 'The audience of the token that the provider is registered with.'),
  },
});

export const getSessionToken = operation('GetSessionToken', {
  about: "Returns temporary credentials with the rights of the caller's long-lived access key.",
  support: { partly: 'STS; no MFA' },
  action: 'sts:GetSessionToken',
  readOnly: true,
  returnsSecret: true,
  errors: ISSUE_ERRORS,
  request: {
    DurationSeconds: integer([DURATION_SECONDS_MIN, SESSION_SECONDS_MAX], 'Default: 43200.').optional(),
  },
  reply: { Credentials: credentials },
});

export const getCallerIdentity = operation('GetCallerIdentity', {
  about: 'Returns the account and the principal of the caller. It needs no permission.',
  support: { remark: 'STS; an access key is a user whose name is the id of the key' },
  action: 'sts:GetCallerIdentity',
  readOnly: true,
  errors: ['ExpiredToken', 'InvalidToken'],
  request: {},
  reply: {
    UserId: text(256, 'The value of `aws:userid`.'),
    Account: text([12, 12], 'Twelve digits.'),
    Arn: arn('The name of the caller in policies.'),
  },
});
