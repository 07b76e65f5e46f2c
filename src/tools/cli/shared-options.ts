// The options that several commands have in common. Command declarations import them from here.

/** Every command accepts this option. */
export const JSON_OPTION = { '--json': 'print JSON' } as const;

export const JSON_LINES_OPTION = { '--json': 'print one line of JSON for each update' } as const;

export const OWNER_OPTION = {
  '--account ACCOUNT': 'owner account; default: that of the first key in the configuration',
} as const;

export const TARGET_OPTIONS = {
  '--bucket NAME': 'select a bucket',
  '--account ACCOUNT': 'select an account',
} as const;

const CLUSTER_OPTIONS = {
  '--config-dir DIR': 'node on this machine; default /etc/predastore (PREDASTORE_CONFIG_DIR)',
  '--encryption-key-file FILE': 'encryption key of the nodes (PREDASTORE_ENCRYPTION_KEY_FILE)',
  '--cluster-key-file FILE': 'cluster key, if the nodes use a separate one (PREDASTORE_CLUSTER_KEY_FILE)',
} as const;

/** The options of the object commands. */
export const STORE = {
  options: {
    ...CLUSTER_OPTIONS,
    '--nats URL[,URL]': 'NATS servers (NATS_URL, or else PREDASTORE_NATS)',
    '--nkey FILE': 'NKEY seed file, mode 0600 (NATS_NKEY)',
    '--creds FILE': 'credentials file, mode 0600 (NATS_CREDS; or NATS_TOKEN, NATS_USER, NATS_PASSWORD)',
    '--ca FILE': 'CA certificate of the servers (NATS_CA)',
    '--inbox-prefix PREFIX': 'prefix of reply subjects (NATS_INBOX_PREFIX)',
    '--account ACCOUNT': 'account to act as: 12 digits, or on a node its name (PREDASTORE_ACCOUNT)',
    '--sign': 'sign requests, for trust = "signed" (PREDASTORE_SIGN=1)',
    '--json': 'print results as JSON lines',
    '-q, --quiet': 'suppress messages and progress bars',
  },
  rules: {
    // An empty value overrides the variable.
    mayBeEmpty: ['nkey', 'creds', 'ca', 'inbox-prefix'],
    overrides: { nkey: ['creds'] },
  },
} as const;

/** The options that say how to reach a cluster as an operator. */
export const ACCESS = {
  options: {
    ...CLUSTER_OPTIONS,
    '--nkey FILE': 'operator key, instead of the two keys above (PREDASTORE_NKEY)',
    '--nats URL[,URL]': 'NATS servers, instead of the configured ones (PREDASTORE_NATS)',
    '--ca FILE': 'additional CA certificates to trust (PREDASTORE_CA)',
  },
  rules: { mayBeEmpty: ['ca'] },
} as const;

/** For the commands that add a disk or a machine. */
export const PARITY_OPTIONS = {
  '--parity': 'accept the space that parity costs, even if that leaves little room',
  '--no-parity': 'use all space for objects, so that the loss of any disk loses some',
} as const;

/** A command that connects to a running cluster as an operator. */
export const OPERATOR = { args: '[CLUSTER]', shared: ACCESS } as const;

/** The options of `ACCESS` that only a connection uses. */
export const CONNECTION = ['nkey', 'nats', 'ca'] as const;

/** With --own, the variables of the access key say how to connect. */
export const OWN_KEY_OVERRIDES = {
  own: ['config-dir', 'encryption-key-file', 'cluster-key-file', ...CONNECTION],
} as const;
