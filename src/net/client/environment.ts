// Reads connection options from the environment variables that `predastore client-key` prints. The NATS
// variables have the same names as in the NATS tools. Key and credentials files must be readable only by
// their owner. Without a NATS login, the variables of AWS tools supply one for the embedded servers.

import { ACCOUNT_ID_PATTERN } from '../../base/core/ids.ts';
import type { BusAuth } from '../bus/connection.ts';
import type { AccessKeyLogin } from '../bus/logins/access-key-login.ts';
import { invalidConfig } from '../../base/core/errors.ts';
import { readPrivateText } from '../../base/platform/text-file.ts';
import type { ConnectOptions } from './connect-client.ts';
import type { SigningOptions } from './request-signer.ts';

export type Environment = Readonly<Record<string, string | undefined>>;

/** The only inboxes that the keys of `client-key` may read. */
export const CLIENT_INBOX_PREFIX = '_INBOX_client';

/** What `connectStore` takes. */
export interface FoundOptions extends ConnectOptions {
  readonly accountId?: string;
}

/** Returns the options that the environment sets. Spread the result to override some of them. */
export function optionsFrom(environment: Environment): FoundOptions {
  // An empty variable counts as unset.
  const given = (variable: string): string | undefined => {
    const value = environment[variable];
    return value === '' ? undefined : value;
  };
  const servers = given('NATS_URL');
  if (servers === undefined)
    throw invalidConfig('NATS_URL is not set. `predastore client-key FILE` prints the variables to set');
  const accountId = accountOf(given);
  const auth = authOf(given);
  const signing = given('PREDASTORE_SIGN') === '1' ? signingOf(given) : undefined;
  const caFile = given('NATS_CA');
  const inboxPrefix = given('NATS_INBOX_PREFIX') ?? (auth?.kind === 'nkey' ? CLIENT_INBOX_PREFIX : undefined);
  return {
    servers: servers.split(',').map((server) => server.trim()),
    ...(accountId === undefined ? {} : { accountId }),
    ...(auth === undefined ? fallbackOf(given) : { auth }),
    ...(signing === undefined ? {} : { signing }),
    ...(caFile === undefined ? {} : { tls: { caFile } }),
    ...(inboxPrefix === undefined ? {} : { inboxPrefix }),
    ...(given('PREDASTORE_SEND_ADDRESS') === '1' && { sendsAddress: true }),
  };
}

type Given = (variable: string) => string | undefined;

function accountOf(given: Given): string | undefined {
  const accountId = given('PREDASTORE_ACCOUNT');
  if (accountId === undefined || ACCOUNT_ID_PATTERN.test(accountId)) return accountId;
  throw invalidConfig('an account has 12 digits');
}

function authOf(given: Given): BusAuth | undefined {
  const [nkeyFile, credsFile, token, user] = ['NATS_NKEY', 'NATS_CREDS', 'NATS_TOKEN', 'NATS_USER'].map(
    given,
  );
  if (nkeyFile !== undefined) return { kind: 'nkey', seed: readPrivateText(nkeyFile) };
  if (credsFile !== undefined) return { kind: 'creds', creds: readPrivateText(credsFile) };
  if (token !== undefined) return { kind: 'token', token };
  if (user !== undefined) return { kind: 'password', user, password: given('NATS_PASSWORD') ?? '' };
  return undefined;
}

function fallbackOf(given: Given): Pick<ConnectOptions, 'fallbackLogin'> {
  const fallbackLogin = accessKeyOf(given);
  return fallbackLogin === undefined ? {} : { fallbackLogin };
}

function accessKeyOf(given: Given): AccessKeyLogin | undefined {
  const accessKeyId = given('AWS_ACCESS_KEY_ID');
  const secretAccessKey = given('AWS_SECRET_ACCESS_KEY');
  const sessionToken = given('AWS_SESSION_TOKEN');
  if (accessKeyId === undefined || secretAccessKey === undefined) return undefined;
  return { accessKeyId, secretAccessKey, ...(sessionToken !== undefined && { sessionToken }) };
}

/**
 * Reads the key from the standard AWS variables. This happens only on request, because they may hold a key
 * for another store.
 */
function signingOf(given: Given): SigningOptions {
  const credentials = accessKeyOf(given);
  const region = given('AWS_REGION') ?? given('AWS_DEFAULT_REGION');
  if (credentials === undefined || region === undefined)
    throw invalidConfig(
      'PREDASTORE_SIGN=1 or --sign needs AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION in the environment',
    );
  return { region, credentials };
}
