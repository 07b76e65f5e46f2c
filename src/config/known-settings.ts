// Declares every setting with its default and description, and rejects unknown keys.
//
// The check covers the whole file before any value is parsed, so a file with `regoin` is rejected for that
// typo rather than for the missing `region`. `Section.finish` rejects a key that is declared here but that no
// parser reads. The defaults here are documentation only; the parsers apply the real ones.

import { nearestWord } from '../core/nearest-word.ts';
import { isTable, refuseConfig, type Table } from './section.ts';

/** A setting's default (`-` if it is required, empty if it has none) and its description. */
type Value = readonly [usual: string, about: string];

interface SettingTable {
  readonly about: string;
  /** `*` stands for names that the operator chooses. */
  readonly settings: Readonly<Record<string, Known>>;
}

export type Known = Value | SettingTable;

const LIMITS: Readonly<Record<string, Value>> = {
  rate: ['', 'Requests per second.'],
  burst: ['', 'Maximum burst, in requests.'],
};
const IGNORED = 'Go version only: validated and ignored.';

/** Every setting. `npm run generate` writes the reference in docs/configuration.md from this, in order. */
export const SETTINGS: Readonly<Record<string, Known>> = {
  version: ['-', 'Format version of this file: 1.'],
  region: ['-', 'S3 region that clients sign requests for.'],
  transport: [
    '"quic"',
    'Shard transport between nodes: "quic", or "tls" if UDP is blocked or QUIC is unavailable.',
  ],
  ring_epoch: [
    '1',
    'Increment it when you change the storage nodes in this file. Not needed with `predastore node`.',
  ],
  rs: {
    about: 'Reed-Solomon erasure coding. Changes apply to new objects only.',
    settings: {
      data: ['-', 'Data shards per object.'],
      parity: [
        '-',
        'Parity shards per object: the number of nodes that may fail. data + parity is at most 32.',
      ],
      degraded_writes: ['true', 'Accept writes while nodes are down, and repair the missing shards later.'],
      write_floor: [
        'data, or data + 1 if parity is 2 or more',
        'Write quorum: shards that must be durable before a write is acknowledged.',
      ],
    },
  },
  db: {
    about:
      'Embedded NATS servers with JetStream, one entry each. `[nats] replicas` of them replicate the metadata.',
    settings: {
      id: ['-', 'ID of the node that runs the server.'],
      host: ['-', 'Server address.'],
      port: ['-', 'TCP port for clients, usually 4222.'],
      cluster_port: ['port + 2000', 'TCP port for routes between servers.'],
      monitor_port: ['', 'HTTP monitoring port of nats-server, on a loopback address.'],
    },
  },
  storage: {
    about: 'Storage nodes, one entry each.',
    settings: {
      id: ['-', 'Node ID, 1 to 65535.'],
      host: ['-', 'Address that other nodes connect to.'],
      port: ['-', 'Shard port: UDP with "quic", TCP with "tls".'],
      weight: ['1', 'Share of the data relative to the others, 0.01 to 64.'],
      domain: ['', "Failure domain, such as a rack. An object's shards are spread across domains."],
      peer_id: ['', 'Pinned public key. The node refuses to start with a different key.'],
    },
  },
  host: {
    about:
      'The node layout of the Go version, an alternative to `db` and `storage` (docs/from-go-predastore.md).',
    settings: {
      id: ['-', 'Node ID.'],
      addr: ['-', 'Address that other nodes connect to.'],
      bind_addr: ['addr', 'Listen address.'],
      data_dir: ['', 'Data directory, as an absolute path.'],
      tls_cert: ['', 'Certificate chain of the S3 endpoint.'],
      tls_key: ['', 'Private key for `tls_cert`.'],
      encryption_key: ['', 'Encryption key file.'],
      node: {
        about: 'The roles of the host, one entry each.',
        settings: {
          id: ['-', 'Unique ID.'],
          role: ['-', '"gate" (S3), "meta" (NATS) or "blob" (shards).'],
          port: ['-', 'Listen port.'],
          bind_addr: ["the host's bind_addr", 'Listen address of a gate.'],
        },
      },
    },
  },
  s3: {
    about: 'The S3 endpoint of every node.',
    settings: {
      host: ["the node's address", 'Listen address.'],
      port: ['8443', 'Listen port.'],
      tls: ['true', 'Serve HTTPS. Use plain HTTP only on loopback addresses and trusted networks.'],
      min_tls_version: [
        '"1.2"',
        'Minimum TLS version: "1.2" or "1.3", the default in files with [[host]] entries.',
      ],
      domains: ['[]', 'Base domains for virtual-hosted-style requests (BUCKET.DOMAIN).'],
      path_style_hosts: [
        '[]',
        'Host names that always use path-style requests (docs/proxies.md). "*", the default in files with [[host]] entries, matches all outside `domains`.',
      ],
      http_port: ['', 'Additional plain HTTP port, for a reverse proxy.'],
      http_host: [
        '"127.0.0.1"',
        'Listen address for `http_port`. Nodes that share a machine default to their own addresses.',
      ],
      quic_port: [
        '`port`',
        'UDP port for incoming replication over QUIC (docs/replication.md). 0 disables it.',
      ],
      trusted_proxies: [
        '[]',
        'Addresses and CIDR ranges whose X-Forwarded-For and -Proto headers are trusted (docs/proxies.md).',
      ],
      metrics: ['true', 'Serve Prometheus metrics at /-/metrics (docs/monitoring.md).'],
      metrics_token_file: ['', 'File with the bearer token for per-bucket and per-account metrics.'],
      console: [
        'true',
        'Serve the web console at /-/console and the operator API over HTTP (docs/security.md).',
      ],
      block_public_access: ['false', 'Enable Block Public Access on new buckets, as AWS does.'],
      block_customer_keys: [
        'false',
        'New buckets reject SSE-C until PutBucketEncryption allows it, as on AWS since 2026.',
      ],
      explicit_replica_permission: [
        'false',
        'Only a policy that names s3:ReplicateObject or s3:ReplicateDelete allows replicas; s3:* does not.',
      ],
      object_ownership: [
        '"BucketOwnerEnforced"',
        'Object Ownership of new buckets. "ObjectWriter" enables ACLs, for software from before 2023.',
      ],
      signature_v2: [
        '"all"',
        'Where Signature V2 is accepted: "none", "presigned" (URLs and forms only) or "all".',
      ],
      plain_customer_keys: ['true only if tls is false', 'Accept SSE-C keys over plain HTTP.'],
      unlimited_list_accounts: [
        '[]',
        'Accounts that get complete listings, for clients that cannot paginate.',
      ],
      transfer_memory_mib: [
        'derived from the memory limit',
        'Memory budget per node for uploads, downloads and copies.',
      ],
      direct_calls: [
        'true',
        'Pass GET, HEAD, PUT and listings to the local node in-process, bypassing NATS.',
      ],
      enable_http2: ['', IGNORED],
    },
  },
  website: {
    about: 'Static website listener on every gateway (docs/operate.md).',
    settings: {
      port: ['-', 'Listen port; must differ from the `[s3]` ports.'],
      host: ['`[s3] host`', 'Listen address.'],
      domains: ['[]', 'Sites are served at BUCKET.DOMAIN. Any other host name is treated as a bucket name.'],
      tls: ['false', 'Serve HTTPS with the certificate of the S3 endpoint.'],
    },
  },
  auth: {
    about: 'Static access keys, one entry each. `predastore key` creates more at run time.',
    settings: {
      access_key_id: ['-', 'Access key ID.'],
      secret_access_key: ['', 'Secret key. Set this or `secret_access_key_file`.'],
      secret_access_key_file: ['', 'File with the secret key, mode 0600.'],
      account_id: ['-', 'Account ID, twelve digits. Each account sees its own buckets.'],
      display_name: ['account_id', 'Owner name in S3 responses.'],
      email: ['', 'Email address that identifies the account in ACL grants.'],
      unlimited_list: ['false', 'Return complete listings, for a client that cannot paginate.'],
      every_account: ['false', 'Allow access to the buckets of every account.'],
      policy: {
        about: 'Permissions of the key. Without a policy, it has those of its account.',
        settings: {
          bucket: ['-', 'Bucket name, or a pattern with `*` and `?`.'],
          actions: ['-', 'Allowed actions, such as "s3:GetObject", "s3:Get*" or "*".'],
        },
      },
    },
  },
  bucket: {
    about: 'Predefined buckets, one entry each.',
    settings: {
      name: ['-', 'Bucket name.'],
      account_id: ['-', 'Owner account, twelve digits.'],
      public: ['false', 'Allow anonymous reads.'],
      region: ['region', 'Region reported for the bucket.'],
    },
  },
  nats: {
    about:
      'The control plane. By default, nodes run the `db` servers with derived credentials. Set `urls` to use external servers.',
    settings: {
      urls: ['[]', 'External servers, such as "tls://nats.example.org:4222".'],
      nkey_seed_file: ['', 'NKEY seed file. Use one login method: NKEY, credentials, token or password.'],
      credentials_file: ['', 'NATS .creds file.'],
      token_file: ['', 'Token file.'],
      user: ['', 'User name.'],
      password_file: ['', 'Password file for `user`.'],
      tls_ca: ['', 'CA certificate of the external servers.'],
      tls_cert: ['', 'Client certificate.'],
      tls_key: ['', 'Private key for `tls_cert`.'],
      system: {
        about:
          "Login to the system account of external servers. With several servers, nodes use it to confirm the stream leader. Without it, each read waits for the servers' disks.",
        settings: {
          nkey_seed_file: ['', 'NKEY seed file. Use one login method.'],
          credentials_file: ['', 'NATS .creds file.'],
          token_file: ['', 'Token file.'],
          user: ['', 'User name.'],
          password_file: ['', 'Password file for `user`.'],
        },
      },
      believe_leader: [
        'false',
        'Trust the stream leader, for fast reads without the system account. A partitioned leader can cause stale reads for up to ten seconds.',
      ],
      replicas: [
        '2 × parity + 1, from 3 to 5',
        'Metadata replicas. The default is at most the number of urls or [[db]] entries. Embedded servers keep at least 3, at most one each. Existing streams gain replicas online and never lose any.',
      ],
      sync_interval_always: [
        'true',
        'Servers fsync before they acknowledge. With `urls`, set it explicitly to confirm that yours do.',
      ],
      monitor_url: [
        '',
        'Monitoring URL where nodes verify `sync_interval_always`, such as "http://127.0.0.1:8222".',
      ],
      allow_unsafe_sync: ['false', 'Accept that a power failure may lose acknowledged writes.'],
      tls: [
        'true unless all addresses are loopback',
        'Encrypt connections to the embedded servers and between them.',
      ],
      trust: [
        '"header"',
        'Authentication of NATS requests: "header" trusts any publisher, "signed" requires signatures.',
      ],
      queue_group: ['"predastore"', 'Queue group that distributes requests among nodes.'],
      inbox_prefix: ['', 'Reply inbox prefix of nodes on external servers (`predastore nats-users`).'],
      max_file_store_bytes: ['10737418240', 'Disk limit for metadata on each embedded server.'],
      stream_messages: [
        '200000',
        'Messages retained in the KV bucket `s3`; five times as many while a node is down or events are pending. Older records exist only in the views of the nodes.',
      ],
    },
  },
  access_log: {
    about: 'Access log with one JSON line per request.',
    settings: { file: ['', 'Log file, or "-" for standard output. Unset disables the log.'] },
  },
  vault: {
    about:
      'External KMS: a HashiCorp Vault or OpenBao whose transit engine wraps SSE-KMS keys (`predastore kms create --vault-key`).',
    settings: {
      address: ['-', 'Vault URL, such as "https://10.0.0.9:8200". It may include a path.'],
      redirect_addresses: ['[]', 'HTTPS addresses to which a standby may redirect.'],
      token_file: [
        '',
        'File with a token that may encrypt and decrypt. Set this, or `role_id` and `secret_id_file`.',
      ],
      role_id: ['', 'AppRole role ID.'],
      secret_id_file: ['', 'File with the AppRole secret ID.'],
      approle_mount: ['"approle"', 'Mount path of the AppRole method.'],
      mount: ['"transit"', 'Mount path of the transit engine.'],
      namespace: ['', 'Vault namespace.'],
      ca_file: ['', 'CA certificate of Vault. The default is the system trust store.'],
      timeout_seconds: ['5', 'Request timeout.'],
    },
  },
  site: {
    about: 'Replication destinations (PutBucketReplication), one entry each.',
    settings: {
      name: ['-', 'Site name in destination ARNs: `arn:aws:s3:NAME::BUCKET`.'],
      endpoint: ['-', 'S3 endpoint, such as "https://10.9.0.1:8443".'],
      region: ['region', 'Region of the site.'],
      access_key_id: [
        '-',
        'Access key at the site. It needs write access, s3:ReplicateObject and s3:ReplicateDelete.',
      ],
      secret_access_key: ['', 'Secret key. Set this or `secret_access_key_file`.'],
      secret_access_key_file: ['', 'File with the secret key, mode 0600.'],
      accounts: [
        '',
        'Accounts that may use the site, or ["*"]. The default is one account (docs/replication.md).',
      ],
      buckets: ['["*"]', 'Source buckets that may use it; patterns with * and ? are allowed.'],
      ca_file: ['', 'CA certificate of the site. The default is the system trust store.'],
      quic_port: [
        "the endpoint's port",
        'UDP port of the site for replication over QUIC. 0 uses HTTPS only.',
      ],
      rate_mib: ['', 'Bandwidth limit in MiB/s; unlimited by default. 0 sends only during `full_speed`.'],
      full_speed: [
        '',
        'Daily hours without the bandwidth limit, such as "22:00-06:00", in the node\'s local time.',
      ],
    },
  },
  quic_tickets: {
    about: 'If this table is present, NATS clients may transfer object bodies directly over QUIC.',
    settings: { port: ['9992', 'UDP port of every node.'] },
  },
  iam: {
    about: 'Spinifex IAM identities (docs/security.md).',
    settings: {
      master_key_path: ['-', 'File with the key that encrypts the IAM secrets.'],
      access_keys_bucket: ['"spinifex-iam-access-keys"', 'KV bucket of access keys.'],
      nats_url: ['', "Spinifex's NATS server, if it differs from `[nats]`."],
      nats_token: ['', 'Token for that server. Set this or `nats_token_file`.'],
      nats_token_file: ['', 'Token file.'],
      nats_tls_ca: ['', 'CA certificate of that server.'],
    },
  },
  watermark: {
    about: 'Free disk space thresholds, as fractions of capacity.',
    settings: {
      near_full_fraction: ['0.15', 'Below this, writers are warned.'],
      full_fraction: ['0.05', 'Below this, writes fail with 507.'],
    },
  },
  reclaim: {
    about: 'Garbage collection of overwritten and deleted objects.',
    settings: {
      grace_seconds: ['600', 'Delay before their shards are deleted, so that running reads can finish.'],
    },
  },
  compaction: {
    about: 'Compaction rewrites segments that are less than 70 % live.',
    settings: {
      interval_seconds: ['300', 'Time between checks. 0 compacts only when disk space is low.'],
      rate_mib_per_second: ['64', 'Throughput limit.'],
    },
  },
  segments: {
    about: 'Writing of shards.',
    settings: {
      seal_workers: ['', 'Has no effect; accepted for existing files.'],
      direct_writes: [
        'true',
        'Use direct I/O for large shards under heavy load. If false, all writes use the page cache.',
      ],
    },
  },
  repair: {
    about: 'Rebuilding of lost shards.',
    settings: {
      enabled: ['true', "If false, no sweep checks the node's shards, and the health verdict stays unknown."],
      workers: ['2', 'Blobs repaired concurrently.'],
      interval_seconds: ['600', "Time between sweeps over the node's shards."],
      max_mib_per_second: ['64', 'Write throughput limit, shared with rebalancing.'],
      page_size: ['', IGNORED],
    },
  },
  scrub: {
    about: 'Scrubbing reads every shard to detect corruption (bit rot).',
    settings: {
      enabled: ['true', 'Enable scrubbing.'],
      period_days: ['30', 'Duration of one pass.'],
      max_mib_per_second: ['32', 'Read throughput limit.'],
    },
  },
  orphans: {
    about: 'Garbage collection of shards that no record references.',
    settings: {
      enabled: ['true', 'Enable orphan collection.'],
      grace_seconds: ['3600', 'Minimum age of a collected shard.'],
      interval_seconds: ['3600', 'Time between scans.'],
    },
  },
  lifecycle: {
    about: 'Bucket lifecycle rules, applied by one node at a time.',
    settings: {
      enabled: ['true', 'Apply lifecycle rules.'],
      interval_seconds: ['60', 'Time between checks for due work.'],
      max_deletions_per_second: ['300', 'Deletion rate limit.'],
      debug_day_seconds: ['', 'For tests only: the length of a day in rules.'],
    },
  },
  metadata_copies: {
    about: 'Periodic metadata backups on every node (docs/operate.md).',
    settings: {
      enabled: ['true', 'Enable metadata backups.'],
      interval_seconds: ['21600', 'Time between backups.'],
      keep: ['8', 'Backups to retain.'],
      max_mib_per_second: ['8', 'Read throughput limit.'],
    },
  },
  meta: { about: IGNORED, settings: { snapshot_threshold: ['', IGNORED], trailing_logs: ['', IGNORED] } },
  ratelimit: {
    about:
      'A token bucket for each account and IAM action, in each gateway separately. Anonymous and NATS requests are exempt.',
    settings: {
      enabled: ['false', 'Reject excess requests with 503 `SlowDown`.'],
      ...LIMITS,
      action: {
        about: 'Overrides rate and burst for one action: `[ratelimit.action."s3:PutObject"]`.',
        settings: { '*': { about: 'One action.', settings: LIMITS } },
      },
    },
  },
};

function isValue(known: Known): known is Value {
  return Array.isArray(known);
}

/**
 * Refuses the first key that Predastore does not know at its place: a typing error must not become a silent
 * default.
 */
export function refuseUnknownSettings(file: string, table: Table): void {
  refuseUnknownIn(file, '', table, SETTINGS);
}

/** `path` is that of the table, as a `Section` writes it. */
function refuseUnknownIn(file: string, path: string, table: Table, known: SettingTable['settings']): void {
  for (const [key, value] of Object.entries(table)) {
    const entry = Object.hasOwn(known, key) ? known[key] : known['*'];
    if (entry === undefined) {
      const place = path === '' ? key : `${path} ${key}`;
      refuseConfig(`${file}: ${place}`, 'is not a setting of Predastore', suggestionFor(key, known));
    }
    // Type errors, such as a value in place of a table, are reported by the parser of the section.
    if (isValue(entry)) continue;
    if (isTable(value)) refuseUnknownIn(file, `${path}[${key}]`, value, entry.settings);
    if (!Array.isArray(value)) continue;
    for (const [index, item] of value.entries()) {
      if (isTable(item)) refuseUnknownIn(file, `${path}[[${key}]] #${index + 1}`, item, entry.settings);
    }
  }
}

function suggestionFor(key: string, known: SettingTable['settings']): string {
  const meant = nearestWord(key, Object.keys(known));
  if (meant !== undefined) return `Did you mean ${meant}?`;
  // TOML gives a line to the table whose header stands last above it, which is easily overlooked.
  if (Object.hasOwn(SETTINGS, key)) return 'It belongs at the top of the file, before the first [table].';
  const homes = Object.entries(SETTINGS).filter(
    ([, home]) => !isValue(home) && Object.hasOwn(home.settings, key),
  );
  const [home, another] = homes;
  if (home !== undefined && another === undefined) return `It belongs to ${home[0]}.`;
  return `Remove it, or correct it to one of: ${Object.keys(known).sort().join(', ')}.`;
}
