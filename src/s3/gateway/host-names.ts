// Decides whether the Host header names a bucket (virtual-hosted style) or only the store (path style).
//
// The configuration decides for the names that it lists. Any other DNS name is taken for path style, unless
// the request looks virtual-hosted; then it is refused, because path style would apply it to the wrong
// bucket.
//
// Invariant: only buckets of the caller's own account count as evidence. A tenant can therefore neither learn
// of another tenant's buckets here, nor lock others out by naming a bucket after the host.

import { isIP } from 'node:net';
import { LRUCache } from 'lru-cache';
import type { Authentication } from '../../auth/sigv4.ts';
import { isOperationName, operations, type ReplyOf } from '../../contracts/operations.ts';
import { invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import { isSnapshotBucketName } from '../../contracts/snapshot-buckets.ts';
import { isBucketName } from '../../base/core/bucket-name.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { isAdminCall } from './admin-calls.ts';
import type { RequestTarget } from './request-target.ts';
import { isBucketSubResource } from './routes.ts';
import type { RequestContext, S3Client } from './s3-client.ts';

export interface HostNameOptions extends Pick<Runtime, 'clock' | 'logger'> {
  /** Domains whose subdomains name buckets. */
  readonly domains: readonly string[];
  /** Names that never begin with a bucket; `*` stands for every name outside `domains`. */
  readonly pathStyleHosts?: readonly string[];
  /** The addresses of the nodes right now. They never begin with a bucket either. */
  readonly nodeHosts?: () => readonly string[];
  /** Whether the certificate lists this very name, not just a wildcard that matches it. */
  readonly isCertified?: (name: string) => boolean;
  /** As in MinIO, a name outside `domains` may then begin with the name of a bucket. */
  readonly minioDialect?: boolean;
  readonly client: S3Client;
}

export interface AddressedRequest {
  readonly method: string;
  readonly host: string | undefined;
  readonly target: RequestTarget;
  readonly authentication: Authentication;
  readonly context: RequestContext;
}

interface Lookup {
  readonly buckets: Promise<readonly string[]>;
  readonly expiresMs: number;
}

/** A path-style client causes one lookup in this time, not one for each request. */
const LOOKUP_LIFETIME_MS = 2_000;
const LOOKUPS_MAX = 1024;
/** RFC 1035. */
const NAME_CHARACTERS_MAX = 253;
/** ListObjects has these parameters and ListBuckets has not, although some clients send them with both. */
const LISTING_PARAMETERS = ['delimiter', 'marker', 'max-keys', 'encoding-type'];

export class HostNames {
  readonly #options: HostNameOptions;
  /** The longest first. */
  readonly #domains: readonly string[];
  readonly #pathStyle: ReadonlySet<string>;
  readonly #lookups = new LRUCache<string, Lookup>({ max: LOOKUPS_MAX });
  #hasWarned = false;
  /** The last Host header that had an address or a single label. Clients of a node mostly send the same. */
  #lastPlainHost: string | undefined;

  constructor(options: HostNameOptions) {
    const { domains, pathStyleHosts = [] } = options;
    this.#options = options;
    this.#domains = domains.map(nameOf).sort((a, b) => b.length - a.length);
    this.#pathStyle = new Set([...domains, ...pathStyleHosts].map(nameOf));
  }

  /** The bucket that a Host header names under one of the domains. */
  bucketOf(host: string | undefined): string | undefined {
    if (host === undefined || this.#domains.length === 0) return undefined;
    const name = nameOf(host);
    if (this.#isPathStyle(name)) return undefined;
    const domain = this.#domains.find((candidate) => name.endsWith(`.${candidate}`));
    return domain === undefined ? undefined : name.slice(0, -(domain.length + 1));
  }

  /** Whether the configuration lists this name as one of the store itself. */
  namesStore(host: string | undefined): boolean {
    return this.#isPathStyle(nameOf(host ?? ''));
  }

  /** Whether the configuration leaves open what the Host header of an S3 request means. */
  isUnknown(host: string | undefined, { raw, hostBucket }: RequestTarget): boolean {
    if (host === undefined || host === this.#lastPlainHost) return false;
    if (hostBucket !== undefined || isAdminCall(raw, hostBucket) || this.#pathStyle.has('*')) return false;
    const name = nameOf(host);
    if (mayBeginWithBucket(name)) return !this.#isPathStyle(name);
    this.#lastPlainHost = host;
    return false;
  }

  #isPathStyle(name: string): boolean {
    return (
      this.#pathStyle.has(name) || this.#options.nodeHosts?.().some((host) => nameOf(host) === name) === true
    );
  }

  /** Refuses a request to an unknown name if it looks virtual-hosted. */
  async requirePathStyle(request: AddressedRequest): Promise<void> {
    const { method, target } = request;
    const name = nameOf(request.host ?? '');
    if (lacksBucket(method, target)) throw refusal(name);
    refuseSnapshotHost(name, target);
    if (this.#options.minioDialect !== true) await this.#refuseOwnBucketIn(name, request);
  }

  async #refuseOwnBucketIn(name: string, request: AddressedRequest): Promise<void> {
    const { method, target, authentication } = request;
    // Signature Version 2 covers the bucket, so a valid one proves the style.
    if (authentication.kind !== 'signed' || authentication.version === 2) return;
    if (target.level === 'service' && listsBuckets(method, target)) return;
    // Both styles lead to the same bucket.
    if (name.startsWith(`${target.bucket}.`)) return;
    const [bucket] = await this.#ownBucketsIn(name, request.context);
    if (bucket === undefined) return;
    const error = refusal(name, bucket);
    if (!this.#hasWarned) this.#options.logger.warn(`S3 requests are refused. ${error.message}`);
    this.#hasWarned = true;
    throw error;
  }

  #ownBucketsIn(name: string, context: RequestContext): Promise<readonly string[]> {
    const key = `${context.accountId ?? ''} ${name}`;
    const nowMs = this.#options.clock.monotonicMs();
    const known = this.#lookups.get(key);
    if (known !== undefined && known.expiresMs > nowMs) return known.buckets;
    const buckets = this.#lookUp(name, context).catch((error: unknown) => {
      // A failed refresh keeps the previous answer. Without one, the style of the request is unknown.
      if (known !== undefined) return known.buckets;
      this.#lookups.delete(key);
      throw error;
    });
    this.#lookups.set(key, { buckets, expiresMs: nowMs + LOOKUP_LIFETIME_MS });
    return buckets;
  }

  async #lookUp(name: string, context: RequestContext): Promise<readonly string[]> {
    const labels = name.split('.');
    const candidates = leadingNames(name);
    const shortest = candidates.find(isBucketName);
    if (shortest === undefined) return [];
    const { client, isCertified = () => false } = this.#options;
    // The operator gave the store this name. If the certificate has the parent too, it may be that of a
    // bucket.
    if (isCertified(name) && !isCertified(labels.slice(1).join('.'))) return [];
    // As the account, not as the key, whose policy may not allow listing buckets.
    const { requestId, accountId = '', origin } = context;
    const asAccount = { requestId, accountId, origin: { ...origin, hostLookup: true } } as const;
    const { result } = await client.call('ListBuckets', { Prefix: shortest }, { context: asAccount });
    // The client has checked the reply against the schema of this type.
    const { Buckets: own } = result as unknown as ReplyOf<'ListBuckets'>;
    return own.map(({ Name }) => Name).filter((bucket) => candidates.includes(bucket));
  }
}

/** Without the port and the final dot, which names the same host (RFC 1034, 3.1). */
export function nameOf(host: string): string {
  return host.replace(/\.?(:\d*)?$/, '').toLowerCase();
}

function mayBeginWithBucket(name: string): boolean {
  if (name.startsWith('[') || name.length > NAME_CHARACTERS_MAX) return false;
  return name.includes('.') && isIP(name) === 0;
}

/** The possible bucket names in a host name, shortest first: `a` and `a.b` of `a.b.c`. */
function leadingNames(name: string): readonly string[] {
  const labels = name.split('.');
  return labels.slice(1).map((_, at) => labels.slice(0, at + 1).join('.'));
}

/** ListBuckets does not show snapshots, but no host begins with the name of one by chance. */
function refuseSnapshotHost(name: string, { bucket }: RequestTarget): void {
  const snapshot = name.includes('-s3alias.') ? leadingNames(name).find(isSnapshotBucketName) : undefined;
  if (snapshot !== undefined && snapshot !== bucket) throw refusal(name, snapshot);
}

/** Whether the request makes sense only with a bucket in front of its path. */
function lacksBucket(method: string, { level, query }: RequestTarget): boolean {
  if (level === 'object') return false;
  // AWS's SDKs name the operation in the query.
  const named = query.get('x-id') ?? '';
  const binding = isOperationName(named) ? (operations[named].http ?? '') : '';
  if (binding.includes(' object')) return true;
  if (level === 'bucket') return false;
  return ['PUT', 'POST', 'DELETE'].includes(method) || [...query.keys()].some(isBucketSubResource);
}

function listsBuckets(method: string, { query }: RequestTarget): boolean {
  return method === 'GET' && !LISTING_PARAMETERS.some((name) => query.has(name));
}

function refusal(name: string, bucket?: string): S3Error {
  const domain = name.slice((bucket?.length ?? name.indexOf('.')) + 1);
  const problem =
    bucket === undefined
      ? `This request seems to name its bucket in the host name ${name}`
      : `The host name ${name} begins with the name of the bucket ${bucket}`;
  return invalidRequest(
    `${problem}, but virtual-hosted style is not configured for it. The operator must add "${domain}" to [s3] domains, or "${name}" to [s3] path_style_hosts if clients use that name with the bucket in the path.`,
  );
}
