// Declares `predastore oidc`.

import { JSON_OPTION, OPERATOR } from '../shared-options.ts';

const ACCOUNT = { '--account ACCOUNT': 'the account whose roles may trust the provider' } as const;
const SETTINGS = {
  ...ACCOUNT,
  '--audience AUD...': 'the azp or aud values that workloads may present (replaces the list), or "none"',
  '--provider-ca FILE': 'the CA certificate of the provider; default, or "none": the CAs of the system',
  '--jwks-url URL': 'where the keys are; default, or "none": as the discovery document says',
  '--jwks-file FILE': 'a static key set, so that no keys are fetched; "none" removes it',
  '--display-name NAME': 'offer sign-in to the console under this name; "none" turns it off',
  '--client-id ID': "the console's client at the provider",
  '--client-secret-file FILE': 'its secret: a file with mode 0600, - for standard input, or "none"',
  '--scope SCOPE...': 'the scopes of a sign-in (default: openid profile email)',
  '--groups-claim CLAIM': 'the claim with the groups; dots select nested claims (default: groups)',
  '--group-role GROUP=ROLE...': 'members of the group may sign in with the role (replaces the list)',
} as const;

export const OIDC = {
  ...OPERATOR,
  summary: 'manage the OpenID Connect providers of workloads and console users',
  subcommands: {
    list: { summary: 'list the providers', options: { '--account ACCOUNT': 'only those of this account' } },
    add: {
      args: 'ISSUER',
      summary: 'register a provider; needs --account, and --audience or console sign-in',
      options: SETTINGS,
    },
    set: { args: 'ISSUER', summary: 'change the named settings', options: SETTINGS },
    show: { args: 'ISSUER', summary: 'show a provider', options: ACCOUNT },
    test: {
      args: 'ISSUER',
      summary: 'contact the provider from one node; exits with 1 if a check fails',
      options: ACCOUNT,
    },
    remove: { args: 'ISSUER', summary: 'remove a provider, and end all its sessions', options: ACCOUNT },
  },
  options: JSON_OPTION,
  rules: { emptiedByNone: ['audience'] },
  details: `ISSUER is the iss claim of the provider's tokens, such as https://token.actions.githubusercontent.com.
Console sign-in needs --display-name, --client-id and --group-role. A role admits a provider only if its
trust policy names the provider's ARN.`,
} as const;
