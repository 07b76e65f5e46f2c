// Parses the destination ARN of a replication rule, and defines the headers that identify a bucket to another
// site.

/** Headers of the reply to GetBucketVersioning. Another site recognizes the origin of a replica by them. */
export const BUCKET_ID_HEADER = 'x-predastore-bucket-id';
export const BUCKET_CREATED_HEADER = 'x-predastore-bucket-created';
/** Changes with the history of the metadata: after a recovery, the site may lack replicas. */
export const METADATA_EPOCH_HEADER = 'x-predastore-metadata-epoch';
/** The value of that header in a store that has never gone back. */
export const FIRST_EPOCH = 'first';
/** The longest list of buckets that a replica carries. */
export const REPLICA_SOURCES_MAX = 8;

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
