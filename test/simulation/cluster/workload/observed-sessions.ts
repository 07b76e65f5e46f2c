// The sessions of the observer. Each is revoked one step after it was issued, so a backup from between the two
// steps has its key and its role, but not its revocation.
//
// Invariant: once a revocation is acknowledged, no node ever accepts the session again.

import type { SigningIdentity } from '../../../../src/auth/signer.ts';
import type { OperationName } from '../../../../src/contracts/operations.ts';
import type { CaseBucket } from './case-bucket.ts';
import { httpsRequest } from './https-request.ts';
import { Retries } from './retries.ts';
import { ACCOUNTS, type World } from './world.ts';

const [account] = ACCOUNTS;
const region = 'us-east-1';
const TIMEOUT_MS = 120_000;

interface Session {
  readonly identity: SigningIdentity;
  readonly revocation: readonly [OperationName, object];
}

export class ObservedSessions {
  readonly #world: World;
  readonly #bucket: CaseBucket;
  readonly #open: Session[] = [];
  readonly #revoked: Session[] = [];

  /** The bucket sends the requests over NATS, and reports the violations. */
  constructor(world: World, bucket: CaseBucket) {
    this.#world = world;
    this.#bucket = bucket;
  }

  async check(addresses: readonly string[]): Promise<void> {
    for (const { identity, revocation } of this.#revoked)
      for (const address of addresses)
        if (await isAccepted(identity, address))
          this.#bucket.report(`${address} accepts a session that ${revocation[0]} has ended`);
  }

  /** Revokes the open sessions, and gets a new one for each kind of revocation. */
  async replace(addresses: readonly string[]): Promise<void> {
    const bucket = this.#bucket;
    // The request is refused if a disaster has taken the key or the role.
    for (const session of this.#open.splice(0))
      if ((await bucket.answerTo(...session.revocation)).reply !== undefined) this.#revoked.push(session);
    const [kept, removed] = [await this.#createKey(), await this.#createKey()];
    const role = { account, name: this.#world.newName('observed') };
    await bucket.answerTo('AdminCreateRole', { ...role, read_only: true, trust: { accounts: [account] } });
    const RoleArn = `arn:aws:iam::${account}:role/${role.name}`;
    const ofKey = { Action: 'GetSessionToken' };
    const ofRole = { Action: 'AssumeRole', RoleArn, RoleSessionName: 'observer' };
    const cases: [SigningIdentity, Record<string, string>, (id: string) => Session['revocation']][] = [
      [kept, ofKey, (id) => ['AdminRevokeSession', { access_key_id: id }]],
      [kept, ofRole, () => ['AdminRevokeRoleSessions', role]],
      [removed, ofKey, () => ['AdminRevokeKey', { access_key_id: removed.accessKeyId }]],
    ];
    for (const [key, request, revocationOf] of cases) {
      const issue = () => newSession(key, this.#world.chance.pick(addresses), request);
      const identity = await new Retries(this.#world, TIMEOUT_MS).until(request['Action'], issue);
      if (identity) this.#open.push({ identity, revocation: revocationOf(identity.accessKeyId) });
    }
  }

  async #createKey(): Promise<SigningIdentity> {
    const created = await this.#bucket.insist('AdminCreateKey', { account });
    return { region, accessKeyId: created.access_key_id, secretAccessKey: created.secret_access_key };
  }
}

/** Undefined unless the node issues a session, and accepts it. */
async function newSession(
  key: SigningIdentity,
  address: string,
  request: Record<string, string>,
): Promise<SigningIdentity | undefined> {
  const { failure, bytes } = await httpsRequest(key, address, '/', {
    method: 'POST',
    service: 'sts',
    body: Buffer.from(String(new URLSearchParams({ ...request, Version: '2011-06-15' }))),
    more: { 'content-type': 'application/x-www-form-urlencoded' },
  });
  if (failure !== undefined) return undefined;
  const [accessKeyId, secretAccessKey, sessionToken] = ['AccessKeyId', 'SecretAccessKey', 'SessionToken'].map(
    (name) => new RegExp(`<${name}>(.*?)<`).exec(String(bytes))![1],
  );
  const identity = { region, accessKeyId, secretAccessKey, sessionToken };
  return (await isAccepted(identity, address)) ? identity : undefined;
}

async function isAccepted(identity: SigningIdentity, address: string): Promise<boolean> {
  return (await httpsRequest(identity, address, '/')).failure === undefined;
}
