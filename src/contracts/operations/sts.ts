// Declares the operations of AWS's Security Token Service. The names and limits are AWS's.
//
// Source: https://docs.aws.amazon.com/STS/latest/APIReference/API_Operations.html.

import { TAG_KEY_CHARACTERS_MAX, TAG_VALUE_CHARACTERS_MAX } from '../../base/core/limits.ts';
import { operation } from '../declaration.ts';
import { ROLE_SESSION_SECONDS, SESSION_SECONDS_MAX } from '../roles.ts';
import { SESSION_TAGS_MAX, SESSION_TOKEN_CHARS_MAX } from '../sessions.ts';
import { integer, list, object, text } from '../shape.ts';
import { WEB_IDENTITY_TOKEN_CHARS_MAX } from '../web-identity.ts';

const DURATION_SECONDS_MIN = 900;
const ISSUE_ERRORS = ['ExpiredToken', 'InvalidToken', 'ServiceUnavailable'] as const;
const POLICY_ERRORS = ['InvalidParameterValue', 'MalformedPolicyDocument', 'PackedPolicyTooLarge'] as const;

const arn = (about: string) => text([20, 2048], about);

const name = (charsMax: number, about: string) => text([2, charsMax], about, '^[A-Za-z0-9_+=,.@-]+$');
const tagKey = text([1, TAG_KEY_CHARACTERS_MAX]);

const tags = list(
  SESSION_TAGS_MAX,
  object({ Key: tagKey, Value: text(TAG_VALUE_CHARACTERS_MAX) }),
  'Session tags, the values of `aws:PrincipalTag`. They need `sts:TagSession`.',
).optional();
const sourceIdentity = name(64, 'The value of `aws:SourceIdentity`, also in chained sessions.').optional();
const keyDuration = integer([DURATION_SECONDS_MIN, SESSION_SECONDS_MAX], 'Default: 43200.').optional();

const sessionOptions = {
  RoleSessionName: name(
    64,
    'Ends the ARN of the session. Default: a name derived from the caller.',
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
  kind: 'read',
  about: 'Returns temporary credentials for a role whose trust policy admits the caller.',
  support: { partly: 'STS; no MFA' },
  action: 'sts:AssumeRole',
  returnsSecret: true,
  errors: [...ISSUE_ERRORS, ...POLICY_ERRORS],
  request: {
    RoleArn: arn("Absent: the session has the rights of the caller's access key, as in MinIO.").optional(),
    ...sessionOptions,
    ExternalId: text([2, 1224], 'The value of `sts:ExternalId`.', '^[A-Za-z0-9_+=,.@:/-]+$').optional(),
    Tags: tags,
    TransitiveTagKeys: list(SESSION_TAGS_MAX, tagKey, 'The tags that chained sessions inherit.').optional(),
    SourceIdentity: sourceIdentity,
  },
  reply: {
    Credentials: credentials,
    AssumedRoleUser: assumedRoleUser.optional(),
    SourceIdentity: sourceIdentity,
  },
});

export const assumeRoleWithWebIdentity = operation('AssumeRoleWithWebIdentity', {
  kind: 'read',
  about: 'Exchanges an OpenID Connect token for temporary credentials of a role. It needs no signature.',
  support: { partly: 'STS; no OAuth 2.0 access tokens' },
  action: 'sts:AssumeRoleWithWebIdentity',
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
    SourceIdentity: sourceIdentity,
  },
});

export const getSessionToken = operation('GetSessionToken', {
  kind: 'read',
  about: "Returns temporary credentials with the rights of the caller's long-lived access key.",
  support: { partly: 'STS; no MFA' },
  action: 'sts:GetSessionToken',
  returnsSecret: true,
  errors: ISSUE_ERRORS,
  request: { DurationSeconds: keyDuration },
  reply: { Credentials: credentials },
});

export const getFederationToken = operation('GetFederationToken', {
  kind: 'read',
  about: "Returns temporary credentials with what both the caller's access key and a session policy allow.",
  support: { remark: 'STS; a bucket policy that names the federated user can only deny' },
  action: 'sts:GetFederationToken',
  returnsSecret: true,
  errors: [...ISSUE_ERRORS, ...POLICY_ERRORS],
  request: {
    Name: name(32, 'The name of the federated user.'),
    DurationSeconds: keyDuration,
    Policy: sessionOptions.Policy,
    PolicyArns: sessionOptions.PolicyArns,
    Tags: tags,
  },
  reply: {
    Credentials: credentials,
    FederatedUser: object({
      FederatedUserId: text(96, 'The account, a colon and the name.'),
      Arn: arn('The principal of the session.'),
    }),
  },
});

export const getCallerIdentity = operation('GetCallerIdentity', {
  kind: 'read',
  about: 'Returns the account and the principal of the caller. It needs no permission.',
  support: { remark: 'STS; an access key is a user whose name is the id of the key' },
  action: 'sts:GetCallerIdentity',
  errors: ['ExpiredToken', 'InvalidToken'],
  request: {},
  reply: {
    UserId: text(256, 'The value of `aws:userid`.'),
    Account: text([12, 12], 'Twelve digits.'),
    Arn: arn('The name of the caller in policies.'),
  },
});
