/**
 * How a request reached a gateway, for the conditions of policies. A node trusts this only from a gateway of
 * its own cluster (bus/rpc/origin-signature.ts). A request that was sent directly over the bus has no origin.
 */
export interface RequestOrigin {
  readonly sourceIp?: string;
  /** Set if headers name other clients than `sourceIp`, or hide the client. Release 0.9.0 ignores it. */
  readonly doubt?: AddressDoubt;
  /** It came over TLS. */
  readonly secure?: boolean;
  /** `1.2` or `1.3`. */
  readonly tlsVersion?: string;
  readonly userAgent?: string;
  readonly referer?: string;
  /** The value of `s3:authType`. Absent for an unsigned request. */
  readonly authType?: 'REST-HEADER' | 'REST-QUERY-STRING' | 'POST';
  /** The value of `s3:signatureversion`. If it is absent, a signed request used AWS4-HMAC-SHA256. */
  readonly signatureVersion?: 'AWS';
  /** It is a browser form, signed or not. */
  readonly isForm?: true;
  /** It is ListTagsForResource of S3 Control, which reaches the store as GetBucketTagging. */
  readonly listsResourceTags?: true;
  /** It is a DeleteObject with `x-minio-force-delete`. */
  readonly forcesDeletion?: true;
  readonly signatureAgeMs?: number;
  /**
   * The gateway held it for this long. Expiries and conditions on the time are judged that much earlier, but
   * a revocation applies at once.
   */
  readonly heldMs?: number;
  readonly contentSha256?: string;
  /** It came to the website listener. */
  readonly website?: true;
  /** The gateway itself asks, to interpret the request's host name. No rate limit counts the call. */
  readonly hostLookup?: true;
  /** The gateway has no view of the buckets, so the node writes the call to their access logs. */
  readonly logAtNode?: true;
  /** The node itself delivers the access log of the bucket with this name. No rate limit counts the call. */
  readonly logSource?: string;
  /** It came through this VPC endpoint, and `sourceIp` is the private address of the guest. */
  readonly endpoint?: VpcEndpoint;
}

export interface AddressDoubt {
  /** Every address that may be the client's. Empty if it may be any. */
  readonly candidates: readonly string[];
  /** The address that has reported other clients, but is not a trusted proxy. */
  readonly unlistedProxy?: string;
}

export interface VpcEndpoint {
  /** `vpce-…` */
  readonly id: string;
  readonly vpcId: string;
  /** The account that owns the endpoint. */
  readonly accountId: string;
  /** The JSON of the endpoint policy. Absent: the endpoint allows everything. */
  readonly policy?: string;
}

/** The request id of the calls that a gateway makes for a health check. They have no origin. */
export const PROBE_REQUEST_ID = 'probe';
/** As in nginx: the client went away before the end of the reply. */
export const CLIENT_CLOSED_STATUS = 499;
