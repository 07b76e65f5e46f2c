// Declares the operations by which operators manage OpenID Connect providers.

import { singleAction } from '../admin-actions.ts';
import { operation } from '../declaration.ts';
import { ROLE_NAME } from '../roles.ts';
import { flag, list, object, oneOf, text } from '../shape.ts';
import { GROUP_ROLES_MAX, PROVIDER_CA_BYTES_MAX, STATIC_KEYS_BYTES_MAX } from '../web-identity.ts';

/** Above the limit of providers, which concurrent requests can exceed slightly. */
const LISTED_MAX = 10_000;
const CHANGE_ERRORS = ['InsufficientStorage', 'InvalidRequest', 'ServiceUnavailable'] as const;

const account = text(12, 'The account whose roles may trust the provider.', '^\\d{12}$');
const issuer = text([1, 255], 'The `https` URL that is the `iss` claim of its tokens, exactly.');
const audiences = list(
  100,
  text([1, 255]),
  'The `azp` or `aud` values that AssumeRoleWithWebIdentity accepts.',
);
const jwksUrl = text([1, 2048], 'The `https` URL of the key set; by default the discovered one.').optional();
const signIn = {
  name: text([1, 64], 'The name on the sign-in button. It is public, and unique in the cluster.'),
  client_id: text([1, 255], 'The client that is registered for the console at the provider.'),
  scopes: list(20, text([1, 255], undefined, '^[!#-\\[\\]-~]+$'), 'Default: `openid profile email`.'),
  groups_claim: text([1, 255], 'The claim with the groups. Dots select nested claims. Default: `groups`.'),
  roles: list(
    [1, GROUP_ROLES_MAX],
    object({
      group: text([1, 255]),
      role: text([1, 64], 'The name of a role of the account.', `^${ROLE_NAME}$`),
    }),
    'The roles that the members of each group get.',
  ),
};
const options = {
  audiences: audiences.optional(),
  ca: text(
    [1, PROVIDER_CA_BYTES_MAX],
    'CA certificates in PEM format; by default those of the system.',
  ).optional(),
  jwks_url: jwksUrl,
  keys: text(
    [1, STATIC_KEYS_BYTES_MAX],
    'A static JSON Web Key Set, so that no keys are fetched.',
  ).optional(),
  console: object(
    {
      name: signIn.name.optional(),
      client_id: signIn.client_id.optional(),
      client_secret: text([1, 1024], 'It is stored encrypted and never shown.').optional(),
      scopes: signIn.scopes.optional(),
      groups_claim: signIn.groups_claim.optional(),
      roles: signIn.roles.optional(),
    },
    'Sign-in to the console. At first it needs `name`, `client_id` and `roles`.',
  ).optional(),
};
const settings = {
  arn: text(320, 'The `Federated` principal of trust policies.'),
  account,
  issuer,
  audiences,
  jwks_url: jwksUrl,
  has_ca: flag('Whether it has its own CA certificates.'),
  has_static_keys: flag('Whether it has a static key set.'),
  console: object({
    ...signIn,
    has_client_secret: flag(),
    redirect_path: text(1024, "The path of the redirect URI, after each of the console's addresses."),
  }).optional(),
};

export const adminAddOidcProvider = operation('AdminAddOidcProvider', {
  kind: 'change',
  grantsAccess: true,
  about: 'Registers an OpenID Connect provider for an account, without contacting it.',
  subject: 's3.admin.addoidcprovider',
  errors: CHANGE_ERRORS,
  request: { account, issuer, ...options },
  reply: settings,
});

export const adminSetOidcProvider = operation('AdminSetOidcProvider', {
  kind: 'change',
  withdrawsAccess: true,
  grantsAccess: true,
  about: 'Changes the named settings of an OpenID Connect provider. Existing sessions continue.',
  subject: 's3.admin.setoidcprovider',
  errors: CHANGE_ERRORS,
  request: {
    account,
    issuer,
    ...options,
    unset: list(
      5,
      oneOf(['ca', 'jwks_url', 'keys', 'console', 'client_secret']),
      'Settings to remove.',
    ).optional(),
  },
  reply: settings,
});

export const adminListOidcProviders = operation('AdminListOidcProviders', {
  kind: 'read',
  about: 'Lists the OpenID Connect providers of one account, or of all.',
  subject: 's3.admin.listoidcproviders',
  errors: ['ServiceUnavailable'],
  request: { account: account.optional() },
  reply: { providers: list(LISTED_MAX, object(settings), 'In the order of their ARNs.') },
});

export const adminRemoveOidcProvider = operation('AdminRemoveOidcProvider', {
  kind: 'change',
  withdrawsAccess: true,
  about: 'Removes an OpenID Connect provider, and ends all sessions that came from its tokens.',
  subject: 's3.admin.removeoidcprovider',
  errors: CHANGE_ERRORS,
  request: { account, issuer },
  reply: {},
});

export const adminTestOidcProvider = operation('AdminTestOidcProvider', {
  kind: 'change',
  about: 'Contacts an OpenID Connect provider from the node that answers, and reports what it observed.',
  subject: 's3.admin.testoidcprovider',
  errors: ['InvalidRequest', 'ServiceUnavailable'],
  actions: singleAction('test', 'read'),
  request: { account, issuer },
  reply: {
    ok: flag('Whether every check passed.'),
    checks: list(
      8,
      object({
        name: oneOf(['discovery', 'keys', 'client', 'roles']),
        ok: flag(),
        detail: text(2048, 'What was observed.'),
      }),
    ),
  },
});
