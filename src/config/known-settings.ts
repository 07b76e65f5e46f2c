// Every setting that a configuration may have, and what is said of one that it may not.
//
// The whole file is looked through before anything of it is read: a file with `regoin` is refused for that
// word, and not that `region` is missing. A setting that is listed here and read nowhere is refused as well,
// by `Section.finish`.

import { nearestWord } from '../core/nearest-word.ts';
import { isTable, refuseConfig, type Table } from './section.ts';

/** A value: what holds without it (`-`: it has to be there; empty: nothing), and what it says. */
type Value = readonly [usual: string, about: string];

interface SettingTable {
  readonly about: string;
  /** `*` stands for names that the operator chooses. */
  readonly settings: Readonly<Record<string, Known>>;
}

export type Known = Value | SettingTable;

const LIMITS: Readonly<Record<string, Value>> = {
  rate: ['', 'Requests per second.'],
  burst: ['', 'Requests at once.'],
};
const IGNORED = 'Of the Go version: checked, and without effect.';

/** All of them, in the order of docs/configuration.md, which is written from this. */
export const SETTINGS: Readonly<Record<string, Known>> = {
  version: ['-', 'Format of this file: 1.'],
  region: ['-', 'S3 region; clients sign for it.'],
  transport: [
    '"quic"',
    'How shards travel between nodes: "quic", or "tls" where UDP does not get through or the native core is not there.',
  ],
  ring_epoch: [
    '1',
    'Raise it by one when the storage nodes of this file change. `predastore node` does without.',
  ],
  rs: {
    about:
      'Reed-Solomon: how many shards an object has, and how many of them may be lost. Objects keep what they were written with.',
    settings: {
      data: ['-', 'Shards that hold the object.'],
      parity: [
        '-',
        'Shards beside them, each on a node of its own: so many nodes may be lost. Both together: at most 32.',
      ],
      degraded_writes: ['true', 'Acknowledge writes while nodes are down; what is missing is repaired.'],
      write_floor: [
        'data, or data + 1 with parity of 2 and more',
        'Durable shards that acknowledge a write.',
      ],
    },
  },
  db: {
    about: 'NATS servers with JetStream that nodes run, an entry each. Metadata is on three of them.',
    settings: {
      id: ['-', 'The node that runs it.'],
      host: ['-', 'Its address.'],
      port: ['-', 'Port for clients, TCP; usually 4222.'],
      cluster_port: ['port + 2000', 'Port for the other servers, TCP.'],
      monitor_port: ['', 'Port of the monitoring pages of nats-server, on a loopback address.'],
    },
  },
  storage: {
    about: 'Storage nodes, an entry each.',
    settings: {
      id: ['-', 'The node, 1 to 65535.'],
      host: ['-', 'Its address, as other nodes reach it.'],
      port: ['-', 'Port for shards: UDP with "quic", TCP with "tls".'],
      weight: ['1', 'Share of the data relative to the others, 0.01 to 64.'],
      domain: ['', 'What fails together with it, such as a rack: shards of an object go to different ones.'],
      peer_id: ['', 'Fingerprint of its key; a node with another key does not start.'],
    },
  },
  host: {
    about:
      'The same nodes as the Go version writes them, instead of `db` and `storage` (docs/from-go-predastore.md).',
    settings: {
      id: ['-', 'The node.'],
      addr: ['-', 'Its address, as others reach it.'],
      bind_addr: ['addr', 'Where it listens.'],
      data_dir: ['', 'Its data directory, an absolute path.'],
      tls_cert: ['', 'Certificate chain of its S3 endpoint.'],
      tls_key: ['', 'The private key of that.'],
      encryption_key: ['', 'Its encryption key.'],
      node: {
        about: 'The parts that it runs, an entry each.',
        settings: {
          id: ['-', 'A number of its own.'],
          role: ['-', '"gate" (S3), "meta" (NATS) or "blob" (shards).'],
          port: ['-', 'Its port.'],
          bind_addr: ['that of the host', 'Where a gate listens.'],
        },
      },
    },
  },
  s3: {
    about: 'The S3 endpoint of every node.',
    settings: {
      host: ["the node's address", 'Where it listens.'],
      port: ['8443', 'Its port.'],
      tls: ['true', 'HTTPS. Plain HTTP is for loopback addresses and trusted networks.'],
      min_tls_version: ['"1.2"', 'Or "1.3", the default in files with [[host]] entries.'],
      domains: ['[]', 'Virtual-hosted style: buckets as first label of these domains.'],
      path_style_hosts: [
        '[]',
        'Names that never begin with a bucket (docs/proxies.md). "*", the default in files with [[host]] entries: all outside `domains`.',
      ],
      http_port: ['', 'A second listener without TLS, for a proxy.'],
      http_host: [
        '"127.0.0.1"',
        "Where that one listens; nodes that share a machine: each node's own address.",
      ],
      quic_port: [
        'that of `port`',
        'UDP port where other sites may send copies over QUIC (docs/replication.md). 0: none.',
      ],
      trusted_proxies: [
        '[]',
        'Who is believed in X-Forwarded-For and -Proto: addresses and ranges (docs/proxies.md).',
      ],
      metrics: ['true', 'Prometheus metrics at /-/metrics (docs/monitoring.md).'],
      metrics_token_file: ['', 'A file with the bearer token for metrics that name buckets and accounts.'],
      console: ['true', 'The page at /-/console, and what operators ask over HTTP (docs/security.md).'],
      block_public_access: ['false', 'New buckets begin with a public-access block, as at AWS.'],
      block_customer_keys: [
        'false',
        'New buckets refuse SSE-C until PutBucketEncryption allows it, as at AWS since 2026.',
      ],
      explicit_replica_permission: [
        'false',
        'Only a policy that names s3:ReplicateObject or s3:ReplicateDelete allows replicas; s3:* does not.',
      ],
      object_ownership: [
        '"BucketOwnerEnforced"',
        'Of new buckets; "ObjectWriter" takes ACLs, for software from before 2023.',
      ],
      signature_v2: [
        '"all"',
        'Where Signature V2 is taken: "none", "presigned" (URLs and forms only) or "all".',
      ],
      plain_customer_keys: ['only without tls', 'Take SSE-C keys over plain HTTP too.'],
      unlimited_list_accounts: ['[]', 'Accounts whose programs cannot page: they get listings whole.'],
      transfer_memory_mib: ['by the memory limit', 'Memory for uploads, downloads and copies on each node.'],
      direct_calls: [
        'true',
        'GET, HEAD, PUT and listings reach the node in the same process without a NATS message.',
      ],
      enable_http2: ['', IGNORED],
    },
  },
  website: {
    about: 'A listener of every gateway for static websites (docs/operate.md).',
    settings: {
      port: ['-', 'Not a port of `[s3]`.'],
      host: ['that of `[s3]`', 'Where it listens.'],
      domains: ['[]', 'Sites are BUCKET.DOMAIN; any other host name is taken as a bucket name.'],
      tls: ['false', 'HTTPS, with the certificate of the S3 endpoint.'],
    },
  },
  auth: {
    about: 'Access keys, an entry each. `predastore key` makes more while the cluster runs.',
    settings: {
      access_key_id: ['-', 'The id.'],
      secret_access_key: ['', 'The secret; either this, or the next one.'],
      secret_access_key_file: ['', 'A file with it, mode 0600.'],
      account_id: ['-', 'Twelve digits; accounts see their own buckets.'],
      display_name: ['account_id', 'Shown as owner.'],
      email: ['', 'By which access control lists may name the account.'],
      unlimited_list: ['false', 'Listings whole, for a program that cannot page.'],
      every_account: ['false', 'Acts in the buckets of every account.'],
      policy: {
        about: 'What the key may do. Without it: whatever its account may.',
        settings: {
          bucket: ['-', 'A bucket, or a pattern with `*` and `?`.'],
          actions: ['-', 'Such as "s3:GetObject", "s3:Get*" or "*".'],
        },
      },
    },
  },
  bucket: {
    about: 'Buckets that are there from the start.',
    settings: {
      name: ['-', 'The name.'],
      account_id: ['-', 'Who owns it: twelve digits.'],
      public: ['false', 'Everybody may read it.'],
      region: ['region', 'Shown for it.'],
    },
  },
  nats: {
    about:
      'The control plane. Left alone, nodes run the servers of `db` and derive their credentials; `urls` names servers of your own.',
    settings: {
      urls: ['[]', 'Your servers, such as "tls://nats.example.org:4222".'],
      nkey_seed_file: ['', 'How to log in there: one of this and the next four.'],
      credentials_file: ['', 'A .creds file.'],
      token_file: ['', 'A token.'],
      user: ['', 'A user name.'],
      password_file: ['', 'The password of that.'],
      tls_ca: ['', 'Authority of their certificates.'],
      tls_cert: ['', 'A certificate to show them.'],
      tls_key: ['', 'The key of that.'],
      system: {
        about:
          'How nodes log in to the system account of your servers. With several servers it makes reads quick: nodes ask them who leads. Without it each read waits for their disks.',
        settings: {
          nkey_seed_file: ['', 'One of this and the next four.'],
          credentials_file: ['', 'A .creds file.'],
          token_file: ['', 'A token.'],
          user: ['', 'A user name.'],
          password_file: ['', 'The password of that.'],
        },
      },
      believe_leader: [
        'false',
        'Quick reads without the system account. One that was cut off may answer with what was replaced, for up to ten seconds.',
      ],
      replicas: [
        '2 × parity + 1, from 3 to 5',
        'Replicas of the metadata. The default is at most the number of urls or [[db]] entries. Embedded servers keep at least 3 and at most one each. Existing streams gain replicas while they serve, and never lose any.',
      ],
      sync_interval_always: [
        'true',
        'With urls you have to say it: your servers sync before they acknowledge.',
      ],
      monitor_url: ['', 'Where a node asks them whether that is true, such as "http://127.0.0.1:8222".'],
      allow_unsafe_sync: ['false', 'Accept that a power failure may lose acknowledged writes.'],
      tls: [
        'where an address is not loopback',
        'Encrypt connections to the embedded servers and between them.',
      ],
      trust: [
        '"header"',
        'Who is believed on the bus: "header" (whoever may publish) or "signed" (who signs).',
      ],
      queue_group: ['"predastore"', 'Shares requests among nodes.'],
      inbox_prefix: ['', 'Where nodes wait for replies on your servers (`predastore nats-users`).'],
      max_file_store_bytes: ['10737418240', 'Disk for metadata on each server.'],
      stream_messages: [
        '200000',
        'Messages that the KV bucket `s3` keeps; five times as many while a node is away or events wait. Older records are on the disks of the nodes only.',
      ],
    },
  },
  access_log: {
    about: 'One line of JSON for each request.',
    settings: { file: ['', 'Where to: a file, or "-" for standard output. Without it there is none.'] },
  },
  vault: {
    about:
      'A HashiCorp Vault or OpenBao whose transit engine wraps keys for SSE-KMS (`predastore kms create --vault-key`).',
    settings: {
      address: ['-', 'Such as "https://10.0.0.9:8200"; it may have a path.'],
      redirect_addresses: ['[]', 'HTTPS addresses to which a standby may redirect.'],
      token_file: ['', 'A token that may encrypt and decrypt there. Either this, or the next two.'],
      role_id: ['', 'Of an AppRole that may.'],
      secret_id_file: ['', 'A file with its secret id.'],
      approle_mount: ['"approle"', 'Path of the AppRole method.'],
      mount: ['"transit"', 'Path of the engine.'],
      namespace: ['', 'Where there are any.'],
      ca_file: ['', 'Authority of its certificate. Without it: those that the system trusts.'],
      timeout_seconds: ['5', 'How long requests wait for it.'],
    },
  },
  site: {
    about: 'Other stores that buckets may be copied to (PutBucketReplication), an entry each.',
    settings: {
      name: ['-', 'In the ARN of a destination: `arn:aws:s3:NAME::BUCKET`.'],
      endpoint: ['-', 'Such as "https://10.9.0.1:8443".'],
      region: ['region', 'Its region.'],
      access_key_id: ['-', 'A key there, which may write and s3:ReplicateObject, s3:ReplicateDelete.'],
      secret_access_key: ['', 'Its secret; either this, or the next one.'],
      secret_access_key_file: ['', 'A file with it, mode 0600.'],
      accounts: ['', 'Accounts that may use it, or ["*"]. Without it: one account (docs/replication.md).'],
      buckets: ['["*"]', 'Source buckets that may use it; patterns with * and ? are allowed.'],
      ca_file: ['', 'Authority of its certificate. Without it: those that the system trusts.'],
      quic_port: ['that of the endpoint', 'Its UDP port for copies over QUIC. 0: they take HTTPS.'],
      rate_mib: [
        '',
        'At most so many MiB a second go there. 0: nothing, outside of full_speed. Without it: what the line takes.',
      ],
      full_speed: [
        '',
        'Hours without that limit, such as "22:00-06:00", by the clock of the node and its time zone.',
      ],
    },
  },
  quic_tickets: {
    about: 'Bodies of NATS clients may go past the NATS servers, over QUIC. Without this table they do not.',
    settings: { port: ['9992', 'UDP port of every node.'] },
  },
  iam: {
    about: "Spinifex's identities (docs/security.md).",
    settings: {
      master_key_path: ['-', 'The key under which their secrets are sealed.'],
      access_keys_bucket: ['"spinifex-iam-access-keys"', 'KV bucket of access keys.'],
      nats_url: ['', "Spinifex's NATS, where it is not that of `nats`."],
      nats_token: ['', 'Its token, or'],
      nats_token_file: ['', 'a file with it.'],
      nats_tls_ca: ['', 'Authority of its certificate.'],
    },
  },
  watermark: {
    about: 'Free part of the disk.',
    settings: {
      near_full_fraction: ['0.15', 'Below it writers are warned.'],
      full_fraction: ['0.05', 'Below it writes are refused (507).'],
    },
  },
  reclaim: {
    about: 'Bytes of replaced and deleted objects.',
    settings: { grace_seconds: ['600', 'How long readers that began before have to finish.'] },
  },
  compaction: {
    about: 'Segments of which less than 70 % is alive are emptied.',
    settings: {
      interval_seconds: ['300', 'Between two looks; 0: only when the disk runs full.'],
      rate_mib_per_second: ['64', 'Moved at most.'],
    },
  },
  segments: {
    about: 'How shards are sealed and written.',
    settings: {
      seal_workers: ['0', 'Threads for large shards beside the main one, where cores idle.'],
      direct_writes: ['true', 'A flood of large shards goes past the page cache; false: all go through it.'],
    },
  },
  repair: {
    about: 'Rebuilding of lost shards.',
    settings: {
      enabled: [
        'true',
        "Without it no sweep checks the node's shards, and the health verdict stays unknown.",
      ],
      workers: ['2', 'Blobs at a time.'],
      interval_seconds: ['600', 'Between two sweeps over all shards that this node should have.'],
      max_mib_per_second: ['64', 'Written at most, together with moves.'],
      page_size: ['', IGNORED],
    },
  },
  scrub: {
    about: 'Reading of every shard, to find rot before it is needed.',
    settings: {
      enabled: ['true', 'Whether it happens.'],
      period_days: ['30', 'Time for one pass.'],
      max_mib_per_second: ['32', 'Read at most.'],
    },
  },
  orphans: {
    about: 'Shards that no record names are collected.',
    settings: {
      enabled: ['true', 'Whether it happens.'],
      grace_seconds: ['3600', 'How old they have to be.'],
      interval_seconds: ['3600', 'Between two searches.'],
    },
  },
  lifecycle: {
    about: 'Lifecycle rules of buckets are carried out by one node at a time.',
    settings: {
      enabled: ['true', 'Whether it happens.'],
      interval_seconds: ['60', 'Between two looks whether there is anything to do.'],
      max_deletions_per_second: ['300', 'Ended at most.'],
      debug_day_seconds: ['', 'For tests: how long a day of a rule lasts.'],
    },
  },
  metadata_copies: {
    about: 'Every node keeps copies of all metadata (docs/operate.md).',
    settings: {
      enabled: ['true', 'Whether it happens.'],
      interval_seconds: ['21600', 'Between two copies.'],
      keep: ['8', 'How many there are.'],
      max_mib_per_second: ['8', 'Read at most while one is made.'],
    },
  },
  meta: { about: IGNORED, settings: { snapshot_threshold: ['', IGNORED], trailing_logs: ['', IGNORED] } },
  ratelimit: {
    about:
      'A token bucket for each account and IAM action, in each gateway separately. Anonymous and NATS requests pass.',
    settings: {
      enabled: ['false', 'Refuse the excess with 503 `SlowDown`.'],
      ...LIMITS,
      action: {
        about: 'Replaces both numbers for one action: `[ratelimit.action."s3:PutObject"]`.',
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
      refuseConfig(`${file}: ${place}`, 'is not a setting of Predastore', mendOf(key, known));
    }
    // What should be a table and is none, or should be several, is for the reader of the section to say.
    if (isValue(entry)) continue;
    if (isTable(value)) refuseUnknownIn(file, `${path}[${key}]`, value, entry.settings);
    if (!Array.isArray(value)) continue;
    for (const [index, item] of value.entries()) {
      if (isTable(item)) refuseUnknownIn(file, `${path}[[${key}]] #${index + 1}`, item, entry.settings);
    }
  }
}

function mendOf(key: string, known: SettingTable['settings']): string {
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
