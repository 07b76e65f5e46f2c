// Identifies the access keys and sessions that connect to NATS as themselves: when they log in, periodically
// while they are connected, and at each request (docs/internals/decisions/0050-nats-logins.md).
//
// Invariants:
//   1. The subject of a request decides who the caller is. Headers can only cause a refusal.
//   2. Only the cluster's own keys and sessions are found. Spinifex's are not.
//   3. A login is granted the events of a bucket only if its account owns it and it may list all of it.

import { hash, timingSafeEqual } from 'node:crypto';
import { callerFieldsOf, type Credential, type CredentialSource } from '../../../auth/credentials.ts';
import { TOKEN_SEPARATOR } from '../../../net/bus/logins/access-key-login.ts';
import type { Sender } from '../../../net/bus/logins/floods.ts';
import {
  EVENT_BUCKETS_MAX,
  type LoginCheck,
  type LoginVerdict,
} from '../../../net/bus/logins/login-checks.ts';
import { accessKeyIdOfLogin, loginOf, type EventGrant } from '../../../net/bus/logins/login-subjects.ts';
import { HEADER, NAME } from '../../../net/bus/rpc/envelope.ts';
import type { LoginCallers, UncheckedCall } from '../../../net/bus/rpc/operation-parts.ts';
import type { CallContext, OperationCall } from '../../../net/bus/rpc/operation.ts';
import type { BucketRecord } from '../../../contracts/records.ts';
import { deniedBecause, isS3Error, S3Error } from '../../../contracts/s3-errors.ts';
import type { Fields } from '../../../contracts/stored-fields.ts';
import type { ServiceParts } from '../handler.ts';
import { identityOf, isAllowedOnKey } from './access.ts';
import { isRefusal } from './current-view.ts';

const UNKNOWN = 'the access key is unknown, expired or revoked, or its secret is wrong';
const SOURCE_IP = /aws:sourceip/i;
const SENDERS_MAX = 16_384;
const NEVER = new AbortController().signal;

export interface NatsLoginsOptions {
  readonly parts: ServiceParts;
  readonly credentials: CredentialSource;
  /** Every bucket. Afterwards the view has every change that was acknowledged before the call. */
  readonly currentBuckets: () => Promise<readonly { readonly record: BucketRecord }[]>;
  /** The policy that applies to a bucket or a snapshot, from the local view. */
  readonly policyOf: (bucketName: string) => string | undefined;
  /** The addresses from which an access key is logged in; undefined if they are not all known. */
  readonly addressesOf: (accessKeyId: string) => Promise<readonly string[] | undefined>;
}

export class NatsLogins implements LoginCallers {
  readonly #options: NatsLoginsOptions;
  readonly #senders = new Map<string, Sender>();

  constructor(options: NatsLoginsOptions) {
    this.#options = options;
  }

  senderOf(login: string): Sender {
    return this.#senders.get(login) ?? { user: accessKeyIdOfLogin(login), account: login };
  }

  #remember(sender: Sender): void {
    if (this.#senders.size >= SENDERS_MAX) this.#senders.clear();
    this.#senders.set(loginOf(sender.user), sender);
  }

  /** The caller of a request that arrived on the subjects of `login`. */
  async callerOf(
    login: string,
    { headers, context }: UncheckedCall,
    address: string | undefined,
  ): Promise<CallContext> {
    const { credentials, parts } = this.#options;
    const id = accessKeyIdOfLogin(login);
    const token = headers.get(NAME.sessionToken);
    let credential = await credentials.find(id, token);
    if (credential === undefined) {
      // The key may be newer than this node's view.
      await parts.view.barrier().pass();
      credential = await credentials.find(id, token);
    }
    if (credential === undefined) {
      const message = `The access key of this connection is no longer valid, or it is a session and the request lacks its ${HEADER.sessionToken}.`;
      throw new S3Error('InvalidAccessKeyId', message);
    }
    const { accountId, principalArn } = credential;
    this.#remember({ user: id, account: accountId });
    if (
      (context.accountId ?? accountId) !== accountId ||
      (context.principalArn ?? principalArn) !== principalArn
    )
      throw deniedBecause('The request names another caller than the access key of its connection.');
    return Object.assign(
      { isVerified: true, natsClient: { address } } as const,
      context,
      callerFieldsOf(credential),
    );
  }

  /** Asking the servers takes a round trip. If it is skipped or fails, every Deny on an address applies. */
  async withAddresses(login: string, caller: CallContext, parameters: Fields): Promise<CallContext> {
    if (caller.natsClient?.address !== undefined || !(await this.#needsAddress(caller, parameters)))
      return caller;
    const possibleAddresses = await this.#options.addressesOf(accessKeyIdOfLogin(login));
    return possibleAddresses === undefined ? caller : { ...caller, natsClient: { possibleAddresses } };
  }

  async #needsAddress(caller: CallContext, { Bucket, CopySource }: Fields): Promise<boolean> {
    const { parts, policyOf } = this.#options;
    const source =
      typeof CopySource === 'string' ? CopySource.replace(/^\//, '').split(/\/|%2f/i, 1)[0] : undefined;
    if ([Bucket, source].some((name) => typeof name === 'string' && SOURCE_IP.test(policyOf(name) ?? '')))
      return true;
    const { policies = [] } = (await identityOf(parts, caller)) ?? {};
    return policies.some(({ statements }) =>
      statements.some(({ conditions }) => conditions.some(({ key }) => SOURCE_IP.test(key))),
    );
  }

  /** Decides on the current records, and throws if they are not available. */
  async judge(logins: readonly LoginCheck[]): Promise<readonly LoginVerdict[]> {
    const buckets = (await this.#options.currentBuckets()).map(({ record }) => record);
    const verdicts: LoginVerdict[] = [];
    for (const login of logins) {
      try {
        verdicts.push(await this.#judgeOne(login, buckets));
      } catch (error) {
        if (!isS3Error(error) || !isRefusal(error)) throw error;
        verdicts.push({ refusal: `${error.code}: ${error.message}` });
      }
    }
    return verdicts;
  }

  async #judgeOne(login: LoginCheck, buckets: readonly BucketRecord[]): Promise<LoginVerdict> {
    const { parts } = this.#options;
    const credential = await this.#authenticate(login);
    if (credential === undefined) return { refusal: UNKNOWN };
    const context = { requestId: '', natsClient: { address: login.address }, ...callerFieldsOf(credential) };
    const identity = await identityOf(parts, context);
    const { accountId: account } = credential;
    this.#remember({ user: login.user, account });
    const own = buckets.filter((bucket) => bucket.account === account);
    if (login.events !== undefined) {
      const { hidden } = await this.#byListing(context, coveredBy(login.events, own));
      if (hidden.length === 0) return { account, events: login.events };
      return { refusal: 'it may no longer list a bucket whose events it was granted' };
    }
    const { listable, hidden } = await this.#byListing(context, own);
    // Without a policy it may list the buckets that its account creates later, too.
    const events: EventGrant =
      identity?.policies === undefined && hidden.length <= EVENT_BUCKETS_MAX
        ? { kind: 'except', buckets: hidden }
        : { kind: 'only', buckets: listable.slice(0, EVENT_BUCKETS_MAX) };
    const expiresMs = identity?.session?.expiresMs;
    return { account, events, ...(expiresMs !== undefined && { expiresMs }) };
  }

  /** The secret of a configured key may contain the separator, so the whole password is tried first. */
  async #authenticate({ user, password }: LoginCheck): Promise<Credential | undefined> {
    const { credentials } = this.#options;
    const key = await credentials.find(user);
    if (key !== undefined) return hasSecret(key, password) ? key : undefined;
    const end = password.indexOf(TOKEN_SEPARATOR);
    const session = end < 0 ? undefined : await credentials.find(user, password.slice(end + 1));
    return session !== undefined && hasSecret(session, password.slice(0, end)) ? session : undefined;
  }

  /** The names of the buckets, by whether a listing without a prefix is allowed. */
  async #byListing(
    context: CallContext,
    buckets: readonly BucketRecord[],
  ): Promise<{ readonly listable: string[]; readonly hidden: string[] }> {
    const call: OperationCall = { operation: 'ListObjectsV2', context, parameters: {}, signal: NEVER };
    const names = { listable: [] as string[], hidden: [] as string[] };
    for (const bucket of buckets) {
      const mayList = await isAllowedOnKey(this.#options.parts, call, bucket, { action: 's3:ListBucket' });
      (mayList ? names.listable : names.hidden).push(bucket.name);
    }
    return names;
  }
}

function coveredBy({ kind, buckets }: EventGrant, own: readonly BucketRecord[]): readonly BucketRecord[] {
  const named = new Set(buckets);
  return own.filter(({ name }) => named.has(name) === (kind === 'only'));
}

function hasSecret({ secretAccessKey }: Credential, given: string): boolean {
  return timingSafeEqual(hash('sha256', secretAccessKey, 'buffer'), hash('sha256', given, 'buffer'));
}
