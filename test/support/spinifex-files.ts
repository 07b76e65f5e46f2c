// `predastore.toml` as the installer of Spinifex 1.29 writes it: one [[host]] for each machine, with a gate, a blob and a meta node at the same ports
// everywhere. Written from what is known of it, key by key; its own strict loader takes nothing else.

export interface SpinifexFile {
  /** Addresses of the machines. */
  readonly machines: readonly string[];
  readonly data?: number;
  readonly parity?: number;
  readonly ports?: { readonly gate: number; readonly meta: number; readonly blob: number };
  readonly dataDirectory?: string;
  /** Where the installer keeps keys and certificates. */
  readonly settings?: string;
  readonly natsUrl?: string;
  readonly region?: string;
  /** Adds the settings that the Go version accepts and Spinifex does not write, and one that no release has. */
  readonly hasOptionalSettings?: boolean;
}

export const SYSTEM_KEY = { accessKeyId: 'AKIASYSTEMSYSTEM0000', secretAccessKey: 'system-secret' };
export const NORTHSTAR_KEY = { accessKeyId: 'AKIANORTHSTAR0000000', secretAccessKey: 'northstar-secret' };
export const SYSTEM_ACCOUNT = '000000000000';

const READ = '"s3:ListBucket", "s3:GetObject"';
const WRITE = `${READ}, "s3:PutObject", "s3:DeleteObject"`;

export const ADMIN_PORT = 8660;
const OPTIONAL_SETTINGS = `degraded_writes = true
hinted_handoff = true
stream_range_reads = true

[reaper]
enabled = true
workers = 0
page_size = 0
interval_seconds = 0
intent_max_age_seconds = 0

[repair]
enabled = true
workers = 0
page_size = 0
interval_seconds = 0

[compaction]
interval_seconds = 300
max_bytes_per_sec = 33554432
yield_latency_ms = 25
max_yield_seconds = 0

[meta]
snapshot_interval_seconds = 120
snapshot_threshold = 0
trailing_logs = 0

[not_yet_invented]
enabled = true
`;

export function spinifexFile(file: SpinifexFile): string {
  const { machines, region = 'ap-southeast-2', settings = '/etc/spinifex' } = file;
  const isPair = machines.length === 2;
  const { data = isPair ? 1 : 2, parity = 1, natsUrl = 'nats://localhost:4222' } = file;
  const hosts = machines.map((address, index) => hostOf(file, address, index + 1, settings));
  return `version = 1
region = "${region}"

[rs]
data = ${data}
parity = ${parity}
${file.hasOptionalSettings === true ? OPTIONAL_SETTINGS : ''}${hosts.join('')}
${bucketOf('predastore', region)}${bucketOf('northstar', region)}
[[auth]]
access_key_id = "${SYSTEM_KEY.accessKeyId}"
secret_access_key = "${SYSTEM_KEY.secretAccessKey}"
account_id = "${SYSTEM_ACCOUNT}"
policy = [
  { bucket = "predastore", actions = [${WRITE}, "s3:ListAllMyBuckets"] },
  { bucket = "northstar", actions = [${WRITE}] },
]

[[auth]]
access_key_id = "${NORTHSTAR_KEY.accessKeyId}"
secret_access_key = "${NORTHSTAR_KEY.secretAccessKey}"
account_id = "${SYSTEM_ACCOUNT}"
policy = [{ bucket = "northstar", actions = [${READ}] }]

[ratelimit]
enabled = false
rate = 100
burst = 500

[ratelimit.action."s3:PutObject"]
rate = 50
burst = 200

[ratelimit.action."s3:DeleteObject"]
rate = 50
burst = 200

[iam]
nats_url = "${natsUrl}"
nats_token = "token-of-the-cluster"
master_key_path = "${settings}/master.key"
access_keys_bucket = "spinifex-iam-access-keys"
`;
}

function hostOf(
  {
    ports = { gate: 8443, meta: 7660, blob: 6660 },
    dataDirectory = '/var/lib/spinifex/predastore/cluster',
    machines,
  }: SpinifexFile,
  address: string,
  id: number,
  settings: string,
): string {
  // Machines that share the loopback interface cannot all listen on every address.
  const ofGate = `bind_addr = "${address.startsWith('127.') ? address : '0.0.0.0'}"\nendpoint_port = 8474\n`;
  const roles = (['gate', 'blob', 'meta'] as const).map(
    (role, index) => `
[[host.node]]
id = ${index * machines.length + id}
role = "${role}"
port = ${ports[role]}
${role === 'gate' ? ofGate : ''}`,
  );
  return `
[[host]]
id = ${id}
bind_addr = "${address}"
addr = "${address}"
data_dir = "${dataDirectory}"
tls_cert = "${settings}/server.pem"
tls_key = "${settings}/server.key"
encryption_key = "${settings}/predastore/encryption.key"
tls_ca = "${settings}/ca.pem"
admin_port = ${ADMIN_PORT}
${roles.join('')}`;
}

function bucketOf(name: string, region: string): string {
  return `
[[bucket]]
name = "${name}"
region = "${region}"
public = false
account_id = "${SYSTEM_ACCOUNT}"
`;
}

/** What the test fixtures of Viperblock and Spinifex write: everything on one host, three stores among it. */
export function fixtureFile(
  address: string,
  ports: readonly [gate: number, meta: number, ...blobs: number[]],
): string {
  const nodes = ports.map(
    (port, index) => `
[[host.node]]
id = ${index + 1}
role = "${['gate', 'meta'][index] ?? 'blob'}"
port = ${port}
`,
  );
  return `version = 1
region = "ap-southeast-2"
[rs]
data = 2
parity = 1
[[host]]
id = 1
addr = "${address}"
${nodes.join('')}
[[auth]]
access_key_id = "${SYSTEM_KEY.accessKeyId}"
secret_access_key = "${SYSTEM_KEY.secretAccessKey}"
account_id = "123456789012"
`;
}
