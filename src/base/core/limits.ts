// Size limits, concurrency limits and timeouts that bound what a client, a peer or a file can make a node do,
// each with the reason for its value. Many limits that concern a single module are defined in that module.
//
// The assertions at the end check the relations between limits when this module is loaded.

import { assert } from './assert.ts';

export const KIB = 1024;
export const MIB = 1024 * KIB;
export const GIB = 1024 * MIB;

// --- Erasure coding and layout
/** Plaintext bytes in one encrypted fragment (docs/formats.md). */
export const FRAGMENT_BODY_BYTES = 8 * KIB;
/**
 * Bytes of one cell of a stripe: a whole number of fragments, small enough that a (4,2) stripe fits the L2
 * cache.
 */
export const CELL_BYTES = 64 * KIB;
/** K + M. Thirty-two failure domains are more than a site is expected to have. */
export const SHARDS_MAX = 32;
/**
 * Virtual nodes of a node of weight 1: keeps the share of every node within 30 % of its fair share (asserted
 * for 3, 5 and 12 nodes).
 */
export const RING_POINTS_PER_NODE = 128;
/** Largest weight on the ring: bounds its memory at 8192 points per node. */
export const RING_WEIGHT_MAX = 64;
export const RING_WEIGHT_MIN = 0.01;

// --- S3
/**
 * AWS: "The name for a key is a sequence of Unicode characters whose UTF-8 encoding is at most 1,024 bytes
 * long".
 */
export const OBJECT_KEY_BYTES_MAX = 1024;
/** AWS: user metadata of one object, names and values together. */
export const USER_METADATA_BYTES_MAX = 2 * KIB;
/**
 * Largest body of one PUT. AWS has 5 GiB; Spinifex uploads model weights in one PUT that may be larger. An
 * object in parts may be as large as its parts allow: 10 000 × 5 GiB (48.8 TiB), as at AWS.
 */
export const PUT_BYTES_MAX = 5 * 1024 * GIB;
/** AWS: largest page of a listing. */
export const LIST_KEYS_MAX = 1000;
/** AWS: buckets of an account (soft limit there; hard here, which bounds what ListBuckets walks through). */
export const BUCKETS_PER_ACCOUNT_MAX = 10_000;
/** Largest page of ListBuckets: about 200 bytes each stay below the 1 MiB of a NATS message. */
export const BUCKETS_PER_PAGE_MAX = 4000;
/**
 * Largest page for accounts with unlimited listing: about 30 MB of JSON, the most that a node may spend on
 * one reply.
 */
export const LIST_KEYS_UNLIMITED_MAX = 100_000;
/** A page of a listing ends when its JSON would outgrow this: the reply fits a NATS message of 1 MiB. */
export const LIST_PAGE_BYTES_MAX = 768 * KIB;
/** AWS: keys of one DeleteObjects request. */
export const DELETIONS_PER_REQUEST_MAX = 1000;
/** This many deletions at once hide latency without starving other requests, even if they share no syncs. */
export const CONCURRENT_DELETIONS_MAX = 16;
/** The deletions of DeleteObjects and lifecycle rules that a node runs at once. They fill one batch. */
export const BULK_DELETIONS_MAX = 500;
/** AWS: part numbers of an upload, and therefore its parts. */
export const MULTIPART_PARTS_MAX = 10_000;
/** AWS: every part but the last one has at least this. */
export const PART_BYTES_MIN = 5 * MIB;
/** AWS: largest part. */
export const PART_BYTES_MAX = 5 * GIB;
/** AWS: largest page of ListParts and of the parts in GetObjectAttributes. */
export const LIST_PARTS_MAX = 1000;
/** AWS: largest page of ListMultipartUploads. */
export const LIST_UPLOADS_MAX = 1000;
/**
 * The largest XML or JSON document of any operation: DeleteObjects with 1000 keys of 1 KiB, all escaped. Each
 * operation has its own limits below this (contracts/document-limits.ts).
 */
export const DOCUMENT_BYTES_MAX = 8 * MIB;

/** AWS: the website configuration of a bucket. */
export const WEBSITE_DOCUMENT_BYTES_MAX = 128 * KIB;

/** AWS: CORS rules of a bucket. */
export const CORS_RULES_MAX = 100;
/** AWS: default retention of a bucket with object lock. */
export const RETENTION_DAYS_MAX = 36_500;
export const RETENTION_YEARS_MAX = 100;
/** AWS: lifecycle rules of a bucket. */
export const LIFECYCLE_RULES_MAX = 1000;
/** AWS: tags of an object and of a bucket, and their texts in UTF-16 units. */
export const OBJECT_TAGS_MAX = 10;
export const BUCKET_TAGS_MAX = 50;
export const TAG_KEY_CHARACTERS_MAX = 128;
export const TAG_VALUE_CHARACTERS_MAX = 256;
/** AWS: the id of a rule in a configuration. */
export const RULE_ID_CHARACTERS_MAX = 255;
/** AWS: redirects of a website configuration. */
export const WEBSITE_ROUTING_RULES_MAX = 50;
/** AWS: destinations of a notification configuration. Every write compares its event with all of them. */
export const NOTIFICATIONS_MAX = 100;
/** AWS: a bucket policy is at most 20 KB. */
export const BUCKET_POLICY_BYTES_MAX = 20 * KIB;
/**
 * All settings of one bucket as JSON: the record stays below METADATA_RECORD_BYTES_MAX. Every node holds them
 * in memory.
 */
export const BUCKET_SETTINGS_BYTES_MAX = 512 * KIB;
/** Every node holds the records of all access keys in memory. */
export const ACCESS_KEYS_MAX = 100_000;
export const USAGE_PER_PAGE_MAX = 1_000;
/** The lowest limit on bytes per second. Below it a single transfer would run into timeouts. */
export const RATE_LIMIT_BYTES_MIN = 64 * KIB;
export const ACCESS_KEYS_PER_PAGE_MAX = 1000;
/** Versions in one page of `s3.admin.replicationlist`. */
export const REPLICATION_LIST_VERSIONS_MAX = 1000;
/** Lost versions in one request of `s3.admin.replicationretry`. Each is a commit. */
export const REFILLED_VERSIONS_MAX = 50;
/** Buckets listed as using a KMS key for default encryption. */
export const KEY_BUCKETS_MAX = 100;
/** An hour in samples of 15 s: some 30 KiB on every node, and as much in a reply. */
export const TRAFFIC_SAMPLES_MAX = 240;

// --- Access
/**
 * Statements of one policy: what 20 KiB can hold in practice, so that a decision stays within microseconds.
 */
export const POLICY_STATEMENTS_MAX = 256;
/** Actions, resources, principals or values of one list in a policy. */
export const POLICY_VALUES_MAX = 512;
/** AWS: "An ACL can have up to 100 grants". */
export const ACL_GRANTS_MAX = 100;
/**
 * One record of an IAM bucket. It is the payload limit of Spinifex's NATS system, because a policy holds all
 * its versions, with any amount of white space.
 */
export const IAM_RECORD_BYTES_MAX = 1024 * KIB;
/** Policies, groups or inline documents of one principal. AWS allows 20, 10 and as many as fit 10 KiB. */
export const IAM_LIST_MAX = 256;
/** Records remembered of each IAM bucket: some KiB each, so that a process holds at most some tens of MiB. */
export const IAM_CACHE_RECORDS_MAX = 10_000;

// --- HTTP
/** All headers of one request, as at AWS. */
export const HTTP_HEADER_BYTES_MAX = 8 * KIB;
/** The headers plus the request line, which may contain a presigned query. A longer head is not parsed. */
export const HTTP_HEAD_BYTES_MAX = 16 * KIB;
/** One chunk header of an aws-chunked body: a size, a signature and little else. */
export const CHUNK_HEADER_BYTES_MAX = 1 * KIB;
/**
 * A chunk beyond the declared length is read up to this size, to determine whether the chunk size or the
 * declared length is wrong.
 */
export const CHUNK_SURPLUS_BYTES_MAX = 16 * KIB;
/** All trailers of an aws-chunked body: a checksum and a signature. */
export const TRAILER_BYTES_MAX = 4 * KIB;
/** After an error, an unread body of up to this size is drained so that the connection can be reused. */
export const UNREAD_BODY_KEEP_ALIVE_BYTES_MAX = 256 * KIB;
/**
 * How much of a longer body is drained before the connection is closed. Many clients read the response only
 * after they have sent the body.
 */
export const UNREAD_BODY_LINGER_BYTES_MAX = 16 * MIB;
/** AWS: the size of all form fields that precede the file in a browser upload. */
export const FORM_FIELDS_BYTES_MAX = 20 * KIB;
/**
 * If the rest of a browser upload is at most this long, it is buffered, so that any fields may follow the
 * file.
 */
export const FORM_FILE_BUFFER_BYTES_MAX = 1 * MIB;
/** The bytes of a request body that are buffered before its socket is paused. */
export const REQUEST_BUFFER_BYTES_MAX = 256 * KIB;

// --- Bodies over NATS
/** Largest body carried inside a NATS message. */
export const INLINE_BODY_BYTES_MAX = 512 * KIB;
/**
 * Largest chunk of a body stream over NATS; the server's max_payload may lower it. The client library
 * assembles a message in a growing buffer, so a chunk of 128 KiB costs the receiver less than one of 512 KiB,
 * and delays small messages less.
 */
export const STREAM_CHUNK_BYTES_MAX = 128 * KIB;
/** Chunks in flight on a body stream with the widest window: 4 MiB. */
export const STREAM_WINDOW_CHUNKS = 32;
/** Body streams on one connection, per direction (bus/body/stream-windows.ts). The next one gets SlowDown. */
export const STREAMS_PER_CONNECTION_MAX = 384;

/**
 * Request slots of one node, for reads and for changes each. Long transfers give theirs back and reserve
 * memory instead (src/net/admission/).
 */
export const OPERATIONS_RUNNING_MAX = 256;
/** The reads, and likewise the changes, that wait for a slot of one node; further ones get SlowDown. */
export const OPERATIONS_WAITING_MAX = 2048;
/** The queue timeout. Callers time out after 30 to 60 s, and a later reply is wasted work. */
export const OPERATION_WAIT_MAX_MS = 10_000;
/** Slots and queue length for admin requests. They are rare, and some scan every record. */
export const ADMIN_OPERATIONS_RUNNING_MAX = 8;
export const ADMIN_OPERATIONS_WAITING_MAX = 64;
/**
 * Requests that may wait for Vault until its timeout. Further ones fail quickly, which leaves room for other
 * requests.
 */
export const VAULT_WAITING_MAX = 128;
/** Calls of one client without an answer yet. */
export const CALLS_PENDING_MAX = 16_384;
/** Largest result document; a listing of 1000 keys of 1 KiB, escaped, is 7 MiB. */
export const RESULT_BYTES_MAX = 32 * MIB;
/** One header of a request (request id, ARN, trace state). */
export const REQUEST_HEADER_BYTES_MAX = 2 * KIB;

// --- Idempotency keys
/** Longest `Spinifex-Idempotency-Key`; the SDKs' invocation ids have 36 characters. */
export const IDEMPOTENCY_KEY_CHARS_MAX = 255;
/** How long a reply is retained: far longer than any SDK retries, and short enough to bound the stream. */
export const IDEMPOTENCY_WINDOW_MS = 60 * 60 * 1000;
/**
 * The size of all retained replies, which JetStream reserves on disk. A full stream rejects new keys
 * (SlowDown) and never evicts early.
 */
export const IDEMPOTENCY_BYTES_MAX = 256 * MIB;
export const IDEMPOTENCY_RECORDS_MAX = 500_000;
/**
 * Largest reply that is retained, after compression. A DeleteObjects of 1000 incompressible keys of 1 KiB
 * exceeds it.
 */
export const IDEMPOTENCY_ANSWER_BYTES_MAX = 512 * KIB;
/** How often a node renews its lease on the idempotency key of a running request. */
export const IDEMPOTENCY_RENEW_MS = 2_000;
/** After this long without a renewal, a retry takes the request over: the node is down or partitioned. */
export const IDEMPOTENCY_LEASE_MS = 10_000;
/** How long a retry waits for the original request. It exceeds the lease, so that the retry can take over. */
export const IDEMPOTENCY_WAIT_MS = 20_000;
/** Retries that may wait on one node; further ones are told to retry later. */
export const IDEMPOTENCY_WAITERS_MAX = 64;

// --- Events
/** The retention period of events. */
export const EVENTS_AGE_MAX_MS = 7 * 24 * 60 * 60 * 1000;
/**
 * The size of the event stream, which JetStream reserves on disk. A full stream discards its oldest events.
 */
export const EVENTS_BYTES_MAX = 256 * MIB;

// --- Transport between nodes
/**
 * Unread bytes one end may have outstanding on a stream: a GET reads K streams and stays under 16 MiB up to K
 * = 7.
 */
export const TRANSPORT_CREDIT_BYTES = 2 * MIB;
/** Largest frame; a longer length on the wire is a protocol error. */
export const TRANSPORT_FRAME_BYTES_MAX = 256 * KIB;
/** Streams one peer may have open towards us. Every upload holds one to each of its nodes, however slow. */
export const TRANSPORT_STREAMS_MAX = 4096;
/** Longest explanation that travels with an aborted stream. */
export const TRANSPORT_ABORT_BYTES_MAX = 1 * KIB;
/**
 * Gateway workers that have their own connections to other nodes. Further ones read remote shards through the
 * main thread. Release 0.9.0 accepts only eight connections from a peer.
 */
export const DIALLING_WORKERS_MAX = 4;
/**
 * Inbound QUIC connections from one peer. Each of its threads needs one, and a few more when it redials after
 * a link failure before the old ones time out. A new connection evicts the oldest.
 */
export const TRANSPORT_CONNECTIONS_PER_PEER_MAX = 8 * (1 + DIALLING_WORKERS_MAX);
/** TLS sockets to one peer; further streams are queued. A socket costs about 50 KiB at either end. */
export const TRANSPORT_SOCKETS_MAX = 2048;
/** Idle channels (QUIC streams, TLS sockets) that one connection keeps for reuse. Further ones are closed. */
export const TRANSPORT_IDLE_CHANNELS_MAX = 64;
/** Callers that may wait for a channel of one connection. */
export const TRANSPORT_CHANNEL_WAITERS_MAX = 4096;
/**
 * How long an aborted stream may take to be acknowledged by the other end before its channel is torn down.
 */
export const TRANSPORT_ABORT_LINGER_MS = 5_000;
/** Unknown peers that are sent a rejection message at the same time; further ones are just disconnected. */
export const TRANSPORT_REFUSALS_MAX = 32;
/** Largest header of a shard operation. */
export const SHARD_HEADER_BYTES_MAX = 64 * KIB;
/** The largest object record that is embedded in a shard. */
export const SHARD_RECORD_BYTES_MAX = 16 * KIB;
/**
 * Shard keys in one stat or remove request; the client splits longer lists. 17 bytes each stay within the
 * header.
 */
export const SHARD_KEYS_PER_REQUEST_MAX = 2048;
/** Writes with irreparable shards that a node reports. Others follow when those are gone. */
export const DAMAGED_WRITES_MAX = 1_000;
/** Longest explanation in an error reply. */
export const SHARD_ERROR_BYTES_MAX = 1 * KIB;
/**
 * Up to this many shard bytes, a request or reply is sent in one write: copying one cell replaces a second
 * frame.
 */
export const SHARD_COALESCE_BYTES = 64 * KIB;
/** The longest range of a shard that is read into one buffer: 64 KiB, widened to whole fragments. */
export const SHORT_READ_BYTES_MAX = 72 * KIB;
/** Concurrent operations sent to one node. The limit leaves room for probes below TRANSPORT_STREAMS_MAX. */
export const SHARD_OPERATIONS_PER_NODE_MAX = TRANSPORT_STREAMS_MAX - 100;
/**
 * Bytes of a refused request that the server still reads, so that its explanation arrives; then it aborts.
 */
export const SHARD_DRAIN_BYTES_MAX = 2 * TRANSPORT_CREDIT_BYTES;
/** Concurrent uploads of up to SHARD_COALESCE_BYTES on a storage node. The same number may be queued. */
export const STORAGE_UPLOADS_MAX = 1024;
/**
 * Concurrent small reads, stats and deletes on a storage node. They are limited separately from uploads, so
 * that slow senders cannot starve them.
 */
export const STORAGE_READS_MAX = 1024;

// --- Timeouts: they depend on progress, never on the size of a body
/** A client that sends nothing of its body for this long is dropped. */
export const BODY_IDLE_TIMEOUT_MS = 30_000;
/** A body stream is aborted if its receiver accepts no chunk for this long, even if heartbeats arrive. */
export const STREAM_PROGRESS_TIMEOUT_MS = 300_000;
/** A body stream is aborted if the other end sends nothing for this long. */
export const STREAM_SILENCE_TIMEOUT_MS = 30_000;
/** The interval of the heartbeats for a running call, if the caller requests them. */
export const CALL_ALIVE_INTERVAL_MS = 2_000;
/** The heartbeat interval of a long poll. A watcher notices a failed node this much later. */
export const LONG_POLL_ALIVE_MS = 20_000;
/** A caller abandons a call after this long without a message: five missed heartbeats. */
export const CALL_SILENCE_TIMEOUT_MS = 10_000;
/** How often a node is judged while operations wait for it. */
export const PEER_CHECK_MS = 250;
/** A node that is asked and sends nothing for this long is avoided, and writes go on without it. */
export const PEER_SILENCE_MS = 3_000;
/** How long a shard operation waits for its turn while its node makes progress with others. */
export const SHARD_TURN_TIMEOUT_MS = 5 * 60_000;
/** A shard operation is abandoned if neither it nor its node makes progress for this long. */
export const SHARD_IDLE_TIMEOUT_MS = 10_000;
/**
 * Shard bytes that must be transferred within SHARD_IDLE_TIMEOUT_MS of waiting, so that a peer that trickles
 * data times out like one that hangs.
 */
export const SHARD_PROGRESS_BYTES = 16 * KIB;
/**
 * How long a storage node waits for such progress of a body. The gateway sends nothing until its client has
 * filled K cells, so this sets the lowest upload rate: K × 156 bytes a second. A gateway that dies is noticed
 * earlier, by its connection.
 */
export const STORAGE_IDLE_TIMEOUT_MS = 7 * 60_000;
/** How long a storage node lets running requests end when it shuts down. */
export const STORAGE_DRAIN_MS = 5_000;
/** The delay before the first probe of a node that is down. */
export const PEER_PROBE_MS = 1_000;
/** The interval between probes grows up to this. */
export const PEER_PROBE_MAX_MS = 5_000;
/** How long a read or write that cannot do without nodes that are down waits for new probes of them. */
export const PEER_RECHECK_MS = 3_000;
/** How many requests may wait for that. That leaves half of the slots to requests that can succeed. */
export const PEER_RECHECKS_MAX = 128;
/** Opening a connection or stream to a node. */
export const PEER_OPEN_TIMEOUT_MS = 3_000;
/** The timeout of one metadata request. Callers retry for longer than a leader election takes (about 5 s). */
export const METADATA_REQUEST_TIMEOUT_MS = 2_000;
/** How long an operation goes on retrying metadata before it answers 503. */
export const METADATA_RETRY_TIMEOUT_MS = 8_000;
/** Shortest grace period before the shards of a replaced blob may be deleted. */
export const RECLAIM_GRACE_MIN_MS = 10_000;
/**
 * Shortest grace period before an unreferenced shard may be deleted. It far exceeds the time between the last
 * shard write and the commit.
 */
export const ORPHAN_GRACE_MIN_MS = 10_000;
/**
 * GETs of one process that open shards before the stream leader has answered
 * (objects/read/get-object.ts). Each holds streams and memory until it does.
 */
export const EARLY_READS_MAX = 64;
/**
 * The encoded size of the object records that are cached for the next read. Their decoded form, which is
 * cached too, is about ten times as large.
 */
export const RECENT_OBJECT_RECORDS_BYTES_MAX = 2 * 1024 * 1024;
/** A read that has waited this long for a shard may ask another one as well, without a budget. */
export const SHARD_READ_STALL_MS = 1_000;
/**
 * Runs of stripes queued for one shard of a PUT before the body is paused. With its parity, a run has at most
 * 2 MiB, or one stripe (storage/placement/stripes.ts).
 */
export const SHARD_QUEUE_RUNS_MAX = 2;

// --- Metadata
/**
 * A node whose clock differs more from that of the metadata stream's leader applies no lifecycle rule, runs
 * no snapshot schedule and deletes no KMS key. Clocks under NTP differ far less.
 */
export const CLOCK_DIFFERENCE_MAX_MS = 5 * 60_000;
/** How far the time of a signed request may be from the clock of the node, as at AWS. */
export const SIGNATURE_SKEW_MS_MAX = 15 * 60_000;
/** Largest record: below the 1 MiB max_payload of a default NATS server, with room for headers. */
export const METADATA_RECORD_BYTES_MAX = 768 * KIB;
/**
 * The unpacked size of the blobs and parts of one record. 10 000 of each with a SHA-256 take 1 MB, or 3 MB if
 * every placement differs.
 */
export const METADATA_PACK_BYTES_MAX = 8 * MIB;
/**
 * Messages of one subject that a stream of an earlier release keeps at least, until every node is upgraded. A
 * view that lags by fewer never sees a gap.
 */
export const METADATA_SUBJECT_LIMIT = 7;
/**
 * Messages that the stream keeps when it is truncated. A NATS server reads them all after a crash, before
 * its elections begin: a million cost it 600 MB of memory and seconds of every start.
 */
export const STREAM_MESSAGES_DEFAULT = 200_000;
/** One chunk of a view transfer: half of the default max_payload of a NATS server. */
export const VIEW_CHUNK_BYTES = 512 * KIB;
/** A node that is silent for longer no longer delays truncation. It copies a peer's view when it returns. */
export const VIEW_ABSENCE_TIMEOUT_MS = 10 * 60 * 1000;
/**
 * Consumers of the metadata stream: one per node, and the ones that a crash left behind for half a minute.
 */
export const METADATA_CONSUMERS_MAX = 10_000;
/** Messages and bytes of one pull of the view's tail; two pulls may be outstanding. */
export const TAIL_PULL_MESSAGES = 4_096;
export const TAIL_PULL_BYTES = 8 * MIB;
/** Messages applied in one transaction of the view: about 10 ms of the event loop. */
export const TAIL_BATCH_MESSAGES = 1_024;
/**
 * Disk space that stays allocated beyond the end of the view: enough for some 30,000 new objects on a full
 * disk.
 */
export const VIEW_RESERVE_BYTES = 8 * MIB;
/** Operators are warned when this fraction of the metadata space is used. At 1, new objects are refused. */
export const METADATA_LOW_FRACTION = 0.85;
/** Callers that may wait for the view at once; the next one is refused. */
export const VIEW_WAITERS_MAX = 100_000;
/** The size limit of the repair journal. Beyond it, a degraded write is still recorded in `missing`. */
export const REPAIR_JOURNAL_BYTES_MAX = 1024 * MIB;

// --- Disk
/** A segment file rolls before it grows past this. */
export const SEGMENT_BYTES_MAX = 4 * GIB;
/** With less free space, a start first frees dead shards. Compaction frees the rest later. */
export const AMPLE_STARTUP_SPACE_BYTES = 64 * MIB;
/** A shard writer that receives no byte for this long counts as abandoned, and its extent is released. */
export const WRITER_IDLE_TIMEOUT_MS = 15 * 60_000;
/** Shards in one page of a store's listing: about 30 ms of one thread. */
export const LIST_SHARDS_MAX = 10_000;

assert(CELL_BYTES % FRAGMENT_BODY_BYTES === 0, 'a cell is a whole number of fragments');
assert(
  BUCKET_SETTINGS_BYTES_MAX + 64 * KIB < METADATA_RECORD_BYTES_MAX,
  'a bucket with the largest settings is one record',
);
assert(
  IDEMPOTENCY_LEASE_MS > IDEMPOTENCY_RENEW_MS + METADATA_RETRY_TIMEOUT_MS - METADATA_REQUEST_TIMEOUT_MS,
  'a claim that is renewed in time is not taken over',
);
assert(
  IDEMPOTENCY_WAIT_MS > IDEMPOTENCY_LEASE_MS + IDEMPOTENCY_RENEW_MS,
  'a repetition waits long enough to take over',
);
assert(TAIL_PULL_BYTES > METADATA_RECORD_BYTES_MAX, 'one pull of the tail can carry the largest record');
assert(SHARD_RECORD_BYTES_MAX < TRANSPORT_FRAME_BYTES_MAX, 'an object record fits one frame');
assert(
  SHARD_OPERATIONS_PER_NODE_MAX < TRANSPORT_STREAMS_MAX,
  'probes get through when operations are at their limit',
);
assert(
  WRITER_IDLE_TIMEOUT_MS > 2 * STORAGE_IDLE_TIMEOUT_MS,
  'the owner of a writer gives a slow sender up before the store gives up the owner',
);
assert(
  STORAGE_IDLE_TIMEOUT_MS > BODY_IDLE_TIMEOUT_MS,
  'gateways drop slow clients before storage drops gateways',
);

/** The background tasks that a node lists, and the length of each text about them. */
export const TASKS_LISTED_MAX = 512;
export const TASK_TEXT_MAX = 512;

/** One part of the diagnostics of a node. It fits a NATS message even if most characters are escaped. */
export const DIAGNOSTICS_CHARACTERS_MAX = 400_000;
export const RESTART_PROBLEM_CHARACTERS_MAX = 1024;
assert(STORAGE_IDLE_TIMEOUT_MS > SHARD_TURN_TIMEOUT_MS, 'a node keeps an upload that waits for another node');
