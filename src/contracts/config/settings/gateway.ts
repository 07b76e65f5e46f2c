// Declares the settings of the HTTP gateway: `[s3]`, `[website]` and `[ratelimit]`.

import { ACCOUNT_ID_PATTERN } from '../../../base/core/ids.ts';
import { LOCK_DAYS_MAX } from '../../snapshot-schedules.ts';
import { operationNames, operations } from '../../operations.ts';
import { isLoopback, parseIpRange } from '../../../base/core/ip-range.ts';
import { endpointUrl, listenHost, PORT } from '../address.ts';
import {
  type Check,
  choice,
  each,
  type Fields,
  flag,
  integer,
  list,
  number,
  type Section,
  table,
  text,
  type ValueOf,
  withoutUndefined,
} from '../schema.ts';
import type { Node } from './topology.ts';

export const DOMAIN = each(
  /^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$/,
  'a domain in lower case',
  'Write it like "s3.example.org".',
);
const HOST_PATTERN = /^(\*|[a-z0-9_]([a-z0-9._-]*[a-z0-9_])?)$/;
/** The characters of RFC 6750. Nothing limits guesses, so short tokens are refused. */
const BEARER_TOKEN = /^[A-Za-z0-9._~+/=-]{16,1024}$/;

export const CORS_ORIGIN = each(
  /^(?=.{1,255}$)([\w.+*-]+:\/\/[\w.:*[\]-]+|[\w.:*-]*\*[\w.:*-]*|null)$/,
  'an origin',
  'Write it like "https://app.example.org", "https://*.example.org" or "*", without a path.',
);

const ipRange: Check = (value) =>
  parseIpRange(value) === undefined
    ? [`"${value}" is neither an IP address nor a range of them`, 'Write it like "10.0.0.7" or "10.0.0.0/8".']
    : undefined;

const SETTINGS = {
  enabled: flag('Storage nodes serve S3 over HTTP. `[[gateway]]` nodes always do.', { default: true }),
  host: text('Listen address; `"::"` is every IPv4 and IPv6 address.', {
    check: listenHost,
    defaultText: "the node's address",
  }),
  // The default is where Spinifex expects S3.
  port: integer('Listen port.', { ...PORT, default: 8443 }),
  tls: flag('Serve HTTPS. Use plain HTTP only on trusted networks.', {
    default: true,
  }),
  min_tls_version: choice(
    'Minimum TLS version: "1.2" or "1.3", the default in files with [[host]] entries.',
    ['1.2', '1.3'],
    { default: '1.2' },
  ),
  domains: list(
    'Base domains for virtual-hosted-style requests (BUCKET.DOMAIN). If the cluster stores other domains, those of the file still work as host names for path-style requests.',
    {
      default: [],
      check: DOMAIN,
    },
  ),
  path_style_hosts: list(
    'Host names that always use path-style requests (docs/reference/s3-compatibility.md). "*", the default in files with [[host]] entries, matches all host names outside `domains`.',
    {
      default: [],
      check: each(
        HOST_PATTERN,
        'a host name in lower case',
        'Write it like "s3.example.org", without a port.',
      ),
    },
  ),
  public_endpoint: text(
    'URL by which clients reach the store, such as that of a load balancer (docs/guide/proxies.md). PREDASTORE_PUBLIC_ENDPOINT replaces the value of the file.',
    { check: endpointUrl },
  ),
  http_port: integer('Additional plain HTTP port, for a reverse proxy.', PORT),
  http_host: text(
    'Listen address for `http_port`. Nodes that share a machine default to their own addresses.',
    { check: listenHost, defaultText: '"127.0.0.1"' },
  ),
  http_proxies: list(
    'Like `trusted_proxies`, but these addresses are trusted only when they connect to `http_port` (docs/guide/proxies.md).',
    { default: [], check: ipRange },
  ),
  quic_port: integer(
    'UDP port for incoming replication over QUIC (docs/guide/replication.md). 0 disables it.',
    {
      ...PORT,
      min: 0,
      defaultText: '`port`',
    },
  ),
  trusted_proxies: list(
    'Addresses and CIDR ranges whose X-Forwarded-For and -Proto headers are trusted (docs/guide/proxies.md).',
    { default: [], check: ipRange },
  ),
  metrics: flag(
    "Serve Prometheus metrics at /-/metrics (docs/guide/monitoring.md). Unless you set it, Spinifex's file serves them only with the token.",
    { default: true },
  ),
  metrics_token_file: text('File with the bearer token for per-bucket and per-account metrics.', {}),
  console: flag(
    'Serve the web console at /-/console and the operator API over HTTP (docs/reference/security.md).',
    {
      default: true,
    },
  ),
  block_public_access: flag('Enable Block Public Access on new buckets.', { default: false }),
  block_customer_keys: flag('New buckets reject SSE-C until PutBucketEncryption allows it.', {
    default: false,
  }),
  explicit_replica_permission: flag(
    'Only a policy that names s3:ReplicateObject or s3:ReplicateDelete allows replicas; s3:* does not.',
    { default: false },
  ),
  internal_oidc_hosts: list(
    'Private hosts for OIDC providers of tenants, as [http://]HOST[:PORT] (docs/reference/iam.md).',
    {
      default: [],
      check: each(
        /^(http:\/\/)?([a-z0-9._-]+|\[[0-9a-f:]+\])(:\d{1,5})?$/,
        'a host in lower case, with or without a port',
        'Write it like "id.example.org:8443".',
      ),
    },
  ),
  ceph_account: text('Account that uses the ARNs and policies of Ceph (docs/reference/iam.md).', {
    check: each(ACCOUNT_ID_PATTERN, 'an account id', 'Write twelve digits in quotes.'),
  }),
  validate_notifications: choice(
    'Has no effect; accepted for existing files.',
    ['always', 'with-webhooks', 'never'],
    {
      ignored: 'a new event target that would receive nothing is always refused',
    },
  ),
  max_snapshot_lock_days: integer('The longest lock that a tenant may set on a snapshot.', {
    min: 0,
    max: LOCK_DAYS_MAX,
    default: LOCK_DAYS_MAX,
  }),
  object_ownership: choice(
    'Object Ownership of new buckets. "ObjectWriter" enables ACLs, for software from before 2023.',
    ['BucketOwnerEnforced', 'BucketOwnerPreferred', 'ObjectWriter'],
    { default: 'BucketOwnerEnforced' },
  ),
  signature_v2: choice(
    'Where Signature V2 is accepted: "none", "presigned" (URLs and forms only) or "all".',
    ['none', 'presigned', 'all'],
    { default: 'all' },
  ),
  any_region: flag('Accept any region in signatures and in CreateBucket, as MinIO does.', { default: false }),
  default_cors_origins: list(
    'Origins that browsers may use with buckets that have no CORS rules. "*" matches any text.',
    { default: [], check: CORS_ORIGIN },
  ),
  ignore_canned_acls: flag(
    'Accept canned ACLs without effect on uploads, copies and new buckets, as MinIO does.',
    { default: false },
  ),
  minio_dialect: flag('Read requests as MinIO does where AWS differs: the key "/a/b" names "a/b".', {
    default: false,
  }),
  plain_customer_keys: flag('Accept SSE-C keys over plain HTTP.', {
    defaultText: 'true only if tls is false',
  }),
  unlimited_list_accounts: list('Accounts whose keys all have `unlimited_list`.', {
    default: [],
    check: each(ACCOUNT_ID_PATTERN, 'an account id', 'Write twelve digits in quotes.'),
  }),
  transfer_memory_mib: integer('Memory budget per node for uploads, downloads and copies.', {
    min: 32,
    max: 65_536,
    unit: 1024 ** 2,
    as: 'transferMemoryBytes',
    defaultText: 'derived from the memory limit',
  }),
  read_cache_mib: integer(
    'Memory per node that caches reads of up to 256 KiB. 0 disables the cache and read-ahead.',
    {
      min: 0,
      max: 16_384,
      unit: 1024 ** 2,
      as: 'readCacheBytes',
      defaultText: 'derived from the memory limit',
    },
  ),
  workers: integer('Threads that serve HTTPS on `port`. With 0, the main thread serves it.', {
    min: 0,
    max: 16,
    defaultText: 'two to four from 4 cores and 2 GiB, otherwise none',
  }),
  direct_calls: flag(
    'Pass GET, HEAD, PUT, DELETE and listings to the local node in-process, bypassing NATS.',
    {
      default: true,
    },
  ),
  enable_http2: { about: 'Go version only: ignored.', options: {}, parse: (): undefined => undefined },
};

export const S3 = table('The S3 endpoint of every node.', SETTINGS, (fields, section) => {
  const { httpHost, httpPort, metricsTokenFile, enableHttp2: _, ...rest } = fields;
  // Spinifex also reads files with [[host]] entries and refuses our settings in them, so its defaults apply.
  const bySpinifex = (key: string): boolean => section.root.has('host') && !section.has(key);
  if (!rest.tls) section.noEffect('min_tls_version', 'tls is false');
  if (!rest.tls && Boolean(rest.workers)) section.noEffect('workers', 'tls is false');
  if (rest.httpProxies.length > 0 && httpPort === undefined)
    section.refuse('http_proxies', 'requires http_port', 'Add http_port, or use trusted_proxies.');
  if (section.has('enable_http2')) section.notices.push('[s3] enable_http2 has no effect in this version');
  return {
    ...rest,
    /** The `domains` of the file, even if the cluster stores others. */
    fileDomains: rest.domains,
    minTlsVersion: `TLSv${bySpinifex('min_tls_version') ? '1.3' : rest.minTlsVersion}` as const,
    pathStyleHosts: bySpinifex('path_style_hosts') ? ['*'] : rest.pathStyleHosts,
    // An operator who serves S3 without TLS has a trusted network; `http_port` does not imply one.
    plainCustomerKeys: rest.plainCustomerKeys ?? !rest.tls,
    /** The additional plain listener; `plainListenerOf` gives its address on a node. */
    http: plainListener(httpHost, httpPort, section),
    /** Spinifex's firewall opens the S3 port to everybody. */
    metricsNeedToken: bySpinifex('metrics') && section.root.has('iam'),
    metricsToken: metricsTokenFile && readMetricsToken(metricsTokenFile, rest.metrics, section),
  };
});

function plainListener(
  host: string | undefined,
  port: number | undefined,
  section: Section,
): { readonly host?: string; readonly port: number } | undefined {
  if (host !== undefined && port === undefined)
    section.refuse('http_host', 'requires http_port', 'Add http_port, or remove it.');
  if (host !== undefined && !isLoopback(host))
    section.notices.push(`[s3] http_host: S3 is also served without encryption on ${host}`);
  return port === undefined ? undefined : withoutUndefined({ host, port });
}

function readMetricsToken(file: string, metrics: boolean, section: Section): string {
  const key = 'metrics_token_file';
  if (!metrics) section.refuse(key, 'has no effect with metrics = false', 'Remove one of the two.');
  const token = section.source.readSecret(file).trim();
  if (BEARER_TOKEN.test(token)) return token;
  const problem = `"${file}" does not hold a token of 16 to 1024 base64 or hex characters`;
  section.refuse(key, problem, 'Write the output of `openssl rand -hex 32` into that file.');
}

export const WEBSITE = table('Static website listener on every gateway (docs/guide/buckets.md).', {
  port: integer('Listen port; must differ from the `[s3]` ports.', { ...PORT, required: true }),
  host: text('Listen address.', { check: listenHost, defaultText: '`[s3] host`' }),
  domains: list('Sites are served at BUCKET.DOMAIN. Any other host name is treated as a bucket name.', {
    default: [],
    check: DOMAIN,
  }),
  tls: flag('Serve HTTPS with the certificate of the S3 endpoint.', { default: false }),
});

export function checkWebsite(
  { port, domains, tls }: ValueOf<typeof WEBSITE>,
  { s3, nodes }: { s3: Omit<ValueOf<typeof S3>, 'enabled' | 'host' | 'port'>; nodes: readonly Node[] },
  section: Section,
): void {
  if (port === s3.http?.port || nodes.some(({ gateway }) => gateway?.port === port)) {
    const remedy = 'Websites need an origin of their own: choose another.';
    section.refuse('port', `${port} is a port of the S3 API`, remedy);
  }
  // Behind a proxy the ports are the same, and only the names keep the origins apart.
  const shared = domains.find((domain) => s3.domains.includes(domain));
  if (shared !== undefined)
    section.refuse('domains', `"${shared}" is also in [s3] domains`, 'Give websites a domain of their own.');
  if (tls && !s3.tls)
    section.refuse('tls', 'needs the certificate of the S3 endpoint', 'Set [s3] tls = true, or remove it.');
}

const RATE = {
  rate: number('Requests per second.', { min: 0, max: Number.MAX_SAFE_INTEGER }),
  burst: number('Maximum burst, in requests.', { min: 0, max: Number.MAX_SAFE_INTEGER }),
};

export const RATE_LIMIT = table(
  'A token bucket for each account and IAM action, in each gateway separately. Anonymous and NATS requests are exempt.',
  {
    enabled: flag('Reject excess requests with 503 `SlowDown`.', { default: false }),
    ...RATE,
    action: table(
      'Overrides rate and burst for one action: `[ratelimit.action."s3:PutObject"]`.',
      { '*': table('One action.', RATE, resolveRate) },
      (byAction): Readonly<Record<string, ReturnType<typeof resolveRate>>> => byAction,
    ),
  },
  ({ enabled, action: actions, ...rest }, { notices }) => {
    if (!enabled) return { limits: undefined };
    const limits = { ...rest, ...resolveRate(rest), actions };
    const known = new Set(operationNames.map((name) => operations[name].action));
    const unlimited = 'limits nothing: set a rate above 0 and a burst of 1 or more';
    if (limits.rate === 0) notices.push(`[ratelimit] ${unlimited}`);
    for (const [name, { rate }] of Object.entries(actions)) {
      const place = `[ratelimit.action."${name}"]`;
      if (!known.has(name))
        notices.push(`${place} has no effect: no request has this action. Write it like "s3:PutObject"`);
      else if (rate === 0) notices.push(`${place} ${unlimited}`);
    }
    return { limits };
  },
);

/** A rate of 0 is unlimited. With a burst below 1 the Go version refuses every request; we keep serving. */
function resolveRate({ rate = 0, burst = 0 }: Fields<typeof RATE>): { rate: number; burst: number } {
  return { rate: burst < 1 ? 0 : rate, burst };
}
