// The options that several commands have in common. Command declarations import them from here.

/** Every command accepts this option. */
export const JSON_OPTION = { '--json': 'print JSON' } as const;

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
    '--quic': 'has no effect; accepted for existing scripts (PREDASTORE_QUIC=1)',
    '--json': 'print results as JSON lines',
    '-q, --quiet': 'suppress messages and progress bars',
  },
  details: `Object commands connect over NATS only. Without --nats or NATS_URL, they find the cluster as
\`predastore status\` does. For another machine, \`predastore client-key FILE\` writes a key and prints these
variables. Without such a login, AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN log
in to the embedded servers. --sign needs the same variables and AWS_REGION.
Exit codes: 0 success, 1 failure, 2 usage error, 3 not found, 4 access denied, 5 unavailable.`,
} as const;

/** The options that say how to reach a cluster as an operator. */
export const ACCESS = {
  options: {
    ...CLUSTER_OPTIONS,
    '--nkey FILE': 'operator key, instead of the two keys above (PREDASTORE_NKEY)',
    '--nats URL[,URL]': 'NATS servers, instead of the configured ones (PREDASTORE_NATS)',
    '--ca FILE': 'additional CA certificates to trust (PREDASTORE_CA)',
  },
  details: `CLUSTER is the configuration file of the nodes (PREDASTORE_CONFIG). A cluster of \`predastore up\` or \`dev\`
needs none of these options; PREDA_DIR names its directory. \`predastore client-key --role operator FILE\`
writes an operator key and prints the variables to set. With that key, neither the configuration nor the
encryption key has to leave the nodes.`,
} as const;

/** A command that connects to a running cluster as an operator. */
export const OPERATOR = { args: '[CLUSTER]', shared: ACCESS } as const;
