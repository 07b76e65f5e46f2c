// Declares `predastore role` and `predastore session`.

import { JSON_OPTION, OPERATOR } from '../shared-options.ts';

const SETTINGS = {
  '--bucket NAME...': "its sessions may use this bucket or pattern; '*' means all",
  '--read-only': 'its sessions may only read',
  '--read-write': 'the default with --bucket; with role set, lets a read-only role write',
  '--policy FILE': 'an IAM policy (a file, or the JSON itself), instead of the three flags above',
  '--trust-key ID...': 'this access key may assume the role',
  '--trust-role NAME...': 'sessions of this role (a name or an ARN) may assume it, if its policy allows that',
  '--trust-account ACCOUNT...': 'callers of this account may assume it, if their own policy allows that',
  '--external-id TEXT': 'what these three must send as ExternalId',
  '--provider ISSUER': 'an OIDC provider of the account; needs --subject or --group',
  '--subject SUB...': 'tokens with this subject may assume the role; * is a wildcard',
  '--group NAME...': 'tokens with this group may also assume it',
  '--trust-policy FILE':
    'a trust policy as at AWS (a file, or the JSON itself), instead of the seven flags above',
  '--max-session TIME': 'the longest session, from 1h (the default) to 12h, or in minutes such as 90m',
  '--max-key-age TIME': 'how long a key lasts that a session creates, from 1h to 365d; default: 30d',
  '--description TEXT': 'a description',
} as const;

const SETTING_RULES = {
  excludes: {
    'read-only': ['read-write'],
    policy: ['bucket', 'read-only', 'read-write'],
    'trust-policy': [
      'trust-key',
      'trust-role',
      'trust-account',
      'external-id',
      'provider',
      'subject',
      'group',
    ],
  },
  once: ['policy', 'trust-policy', 'provider'],
  mayBeEmpty: ['description'],
} as const;

export const ROLE = {
  ...OPERATOR,
  summary: 'manage the roles that keys and OIDC tokens can assume',
  subcommands: {
    list: { summary: 'list the roles of all accounts, or of --account' },
    add: {
      args: 'NAME',
      summary: 'create a role; say what it may do and who may assume it',
      options: SETTINGS,
      rules: SETTING_RULES,
    },
    set: {
      args: 'NAME',
      summary: 'change the named settings, and keep the rest',
      options: SETTINGS,
      rules: SETTING_RULES,
    },
    show: { args: 'NAME', summary: 'show a role and its policies' },
    'revoke-sessions': { args: 'NAME', summary: 'end all present sessions of a role' },
    remove: { args: 'NAME', summary: 'delete a role and end its sessions' },
  },
  options: {
    '--account ACCOUNT': 'account of the role; default: that of the first key in the configuration',
    ...JSON_OPTION,
  },
  details: `NAME may also be the ARN of a role. With role set, the flags about trust replace the whole trust policy;
present sessions continue until revoke-sessions. For a Kubernetes service account:
  predastore role add backup --bucket backups --provider ISSUER --subject system:serviceaccount:ops:backup`,
} as const;

export const SESSION = {
  ...OPERATOR,
  summary: 'revoke sessions of STS or of the console',
  subcommands: {
    revoke: { args: 'ACCESS_KEY_ID', summary: 'end one session on every node at once' },
    'revoke-subject': {
      args: 'SUBJECT',
      summary: 'end all sessions, keys and snapshot schedules of an OIDC sub claim, in every role',
      options: {
        '--provider ISSUER': 'the issuer or ARN of the provider',
        '--account ACCOUNT': 'only in this account; default: every account with that provider',
      },
      rules: { once: ['provider', 'account'] },
    },
  },
  options: JSON_OPTION,
  details: `Sessions are not stored, so there is no list, and any well-formed id is accepted. Sessions that the
revoked one has obtained from other roles continue until its own expiry; revoke-subject ends those too.
A subject can sign in with a new token, so first remove it at the provider or from the trust policies.`,
} as const;
