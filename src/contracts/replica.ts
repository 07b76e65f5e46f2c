// Parses the destination ARN of a replication rule, and defines the headers that tell another site which
// bucket it has reached, and what that bucket has lost.

/** Headers of the reply to GetBucketVersioning. Another site recognizes the origin of a replica by them. */
export const BUCKET_ID_HEADER = 'x-predastore-bucket-id';
export const BUCKET_CREATED_HEADER = 'x-predastore-bucket-created';
/**
 * Changes with the history of the metadata: after a recovery, the site may lack replicas. After a discard in
 * the bucket, DISCARD_SEPARATOR and the id of that discard follow, so that earlier releases verify too.
 */
export const METADATA_EPOCH_HEADER = 'x-predastore-metadata-epoch';
/** The value of that header in a store that has never gone back. */
export const FIRST_EPOCH = 'first';
export const DISCARD_SEPARATOR = ';';

/** With this header set to `true`, the reply to GetBucketVersioning has BUCKET_LOSSES_HEADER. */
export const ASK_LOSSES_HEADER = 'x-predastore-ask-losses';
/**
 * NO_LOSSES, LOSSES_UNKNOWN, or a text that changes with the set of the bucket's unreadable objects and
 * versions. Other stores do not send it.
 */
export const BUCKET_LOSSES_HEADER = 'x-predastore-bucket-losses';
export const NO_LOSSES = 'none';
/** The nodes have not finished counting, or too many of them are down. */
export const LOSSES_UNKNOWN = 'unknown';

/** A version id, a slash and the key in base64url. The reply then has VERSION_LOSS_HEADER. */
export const ASK_VERSION_HEADER = 'x-predastore-ask-version';
/** In place of the id, this names the current version. `null` names the null version. */
export const CURRENT_VERSION = 'current';
export const VERSION_LOSS_HEADER = 'x-predastore-version-loss';
/**
 * `none`: the version is readable, or is absent for another reason than a discard. `lost`: it takes its bytes
 * again. `locked`: it does not, because a lock protects its readable parts. `unavailable`: it does not,
 * because a node or a disk may still have them, or their KMS key was disabled or removed.
 * `possibly-discarded`: it is absent, and the bucket has had too many discards to say why.
 */
export const VERSION_LOSSES = [
  'none',
  'lost',
  'locked',
  'unavailable',
  'discarded',
  'possibly-discarded',
] as const;
export type VersionLoss = (typeof VERSION_LOSSES)[number];

/** The longest list of buckets that a replica carries. */
export const REPLICA_SOURCES_MAX = 8;
/** The buckets that the status of replication names for each site. */
export const NAMED_BUCKETS_MAX = 100;

const DESTINATION = /^arn:aws[a-z-]*:s3:([^:]*)::([A-Za-z0-9][\w.-]*)$/;

export interface Destination {
  /** The name of a configured site. Empty: the default site. */
  readonly site: string;
  readonly bucket: string;
}

/** `arn:aws:s3:::bucket`, or `arn:aws:s3:SITE::bucket` where there are several sites. */
export function destinationOf(arn: string): Destination | undefined {
  const [, site, bucket] = DESTINATION.exec(arn) ?? [];
  return site === undefined || bucket === undefined ? undefined : { site, bucket };
}
