// Connects the object commands to the cluster. A flag overrides its environment variable. Secrets come from
// files or the environment, never from the command line, where other users could see them.

import {
  connectStore,
  optionsFrom,
  type Environment,
  type FoundOptions,
  type Store,
} from '../../client/index.ts';
import type { Input } from '../command-table.ts';

const CONNECT_TIMEOUT_MS = 5_000;

type ConnectionOptions = Omit<Input<'mb'>['flags'], 'json' | 'quiet'>;

const VARIABLES: Readonly<Record<keyof ConnectionOptions, string>> = {
  nats: 'NATS_URL',
  nkey: 'NATS_NKEY',
  creds: 'NATS_CREDS',
  account: 'PREDASTORE_ACCOUNT',
  ca: 'NATS_CA',
  'inbox-prefix': 'NATS_INBOX_PREFIX',
  sign: 'PREDASTORE_SIGN',
  quic: 'PREDASTORE_QUIC',
};

export function openStore(options: ConnectionOptions, environment: Environment): Promise<Store> {
  return connectStore(storeOptionsOf(options, environment));
}

/** What the options and variables of a command say of the store and of who asks. */
export function storeOptionsOf(options: ConnectionOptions, environment: Environment): FoundOptions {
  const said: Record<string, string | undefined> = { ...environment };
  // Of two logins the one on the command line is meant.
  if (options.creds !== undefined) delete said['NATS_NKEY'];
  for (const name of Object.keys(VARIABLES) as (keyof ConnectionOptions)[]) {
    const value = options[name];
    if (value !== undefined) said[VARIABLES[name]] = value === true ? '1' : String(value);
  }
  const found = optionsFrom(said);
  return { ...found, name: 'predastore command', connectPatienceMs: CONNECT_TIMEOUT_MS };
}
