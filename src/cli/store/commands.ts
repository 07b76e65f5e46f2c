// Lists the object commands of the CLI, which are imported on demand, and their shared help text.

import type { CommandLoader } from '../commands/command.ts';
import { storeCommand } from './store-command.ts';

export const STORE_COMMANDS: Readonly<Record<string, CommandLoader>> = {
  ls: async () => storeCommand((await import('./ls.ts')).ls),
  put: async () => storeCommand((await import('./put.ts')).put),
  get: async () => storeCommand((await import('./get.ts')).get),
  cp: async () => storeCommand((await import('./cp.ts')).cp),
  rm: async () => storeCommand((await import('./rm.ts')).rm),
  stat: async () => storeCommand((await import('./stat.ts')).stat),
  mb: async () => storeCommand((await import('./mb.ts')).mb),
  rb: async () => storeCommand((await import('./rb.ts')).rb),
  import: async () => (await import('./import/command.ts')).importCommand,
};

export const STORE_HELP = `Options of the object commands, which connect over NATS only:
  --nats URL[,URL]  NATS servers                           NATS_URL
  --nkey FILE       NKEY seed file, mode 0600              NATS_NKEY
  --creds FILE      credentials file, mode 0600            NATS_CREDS (or NATS_TOKEN, NATS_USER, NATS_PASSWORD)
  --ca FILE         CA certificate of the servers          NATS_CA
  --account ID      account to act as, 12 digits           PREDASTORE_ACCOUNT
  --sign            sign requests (for trust = "signed")   PREDASTORE_SIGN=1, with AWS_ACCESS_KEY_ID,
                                                           AWS_SECRET_ACCESS_KEY and AWS_REGION
  --quic            transfer bodies over QUIC if enabled   PREDASTORE_QUIC=1
  --json            print results as JSON lines
  -q, --quiet       suppress messages and progress bars
  \`predastore client-key FILE\` writes a key and prints these variables. As a FILE, - is standard input or output.
  Exit codes: 0 success, 1 failure, 2 usage error, 3 not found, 4 access denied, 5 unavailable.
`;
