// One real node for the access property test, with a website, a webhook, a replication site and its callers.

import { once } from 'node:events';
import { createServer, get } from 'node:http';
import { text } from 'node:stream/consumers';
import { connect } from '@nats-io/transport-node';
import {
  inboxPrefixOf,
  loginOf,
  requestSubjectOf,
  withAddress,
} from '../../../src/net/bus/logins/login-subjects.ts';
import { operations } from '../../../src/contracts/operations.ts';
import { TEST_CREDENTIALS, TestCluster } from '../cluster.ts';
import { overHttp, overNats } from '../tenants/callers.ts';
import { WEBSITE_PORT } from '../tenants/two-sites.ts';
import { until } from '../until.ts';
import { OTHER_ACCOUNT, OWNER_ACCOUNT } from './histories.ts';

export const PUBLIC_BUCKET = 'declared-public';
/** Every caller may write to this bucket, and may create buckets whose names start like it. */
export const SINK = 'sink';
/** Its definition differs from that of STANDARD, so data moves while the histories run. */
export const SECOND_CLASS = 'STANDARD_IA';
export const WEBHOOK_ARN = 'arn:predastore:webhook:::listener';

const CONFIG = `[website]
port = ${WEBSITE_PORT}
[[bucket]]
name = "${PUBLIC_BUCKET}"
account_id = "${OWNER_ACCOUNT}"
public = true`;
const TEMPORARY = ['ServiceUnavailable', 'SlowDown', 'OperationAborted'];
const IN_SINKS = { Effect: 'Allow', Action: 's3:*', Resource: `arn:aws:s3:::${SINK}*` };

export const documentOf = (Statement) => JSON.stringify({ Version: '2012-10-17', Statement });

/** Repeats a call that a busy machine has failed, so that the failure does not count as a refusal. */
const patient = (call) => async (operation, request) => {
  let outcome;
  await until(async () => {
    [outcome] = await Promise.allSettled([call(operation, request)]);
    return !TEMPORARY.includes(outcome.reason?.code);
  });
  if (outcome.status === 'rejected') throw outcome.reason;
  return outcome.value;
};

export class AccessBench {
  cluster;
  /** The key that runs the histories, and its ARN. */
  owner;
  ownerArn;
  foreign;
  /** The webhook and the site. Nothing is delivered: a rule counts as a disclosure once it is accepted. */
  #receiver = createServer((_request, response) => response.writeHead(503).end());
  #ownerLogin;
  #names = 0;

  async start() {
    await once(this.#receiver.listen(0, '127.0.0.1'), 'listening');
    this.cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0, config: CONFIG });
    await this.#defineSecondClass();
    const url = `http://127.0.0.1:${this.#receiver.address().port}`;
    const accounts = [OWNER_ACCOUNT, OTHER_ACCOUNT];
    await this.admin('AdminAddWebhook', { name: 'listener', url, accounts });
    const siteKey = { access_key_id: 'SITE', secret_access_key: 'secret-of-the-site' };
    await this.admin('AdminAddSite', { name: 'remote', endpoint: url, accounts, ...siteKey });
    this.#ownerLogin = await this.login(TEST_CREDENTIALS);
    this.owner = this.#ownerLogin.call;
    this.ownerArn = (await this.owner('GetCallerIdentity', {})).Arn;
    this.foreign = await this.createKey({ account: OTHER_ACCOUNT });
    await this.owner('CreateBucket', { Bucket: SINK });
    const open = { ...IN_SINKS, Principal: '*', Resource: `arn:aws:s3:::${SINK}/*` };
    await this.owner('PutBucketPolicy', { Bucket: SINK, Policy: documentOf([open]) });
  }

  async close() {
    await this.#ownerLogin?.connection.close();
    await this.cluster?.close();
    this.#receiver.close().closeAllConnections();
  }

  newName(prefix) {
    this.#names += 1;
    return `${prefix}-${this.#names}`;
  }

  admin(operation, request) {
    return this.cluster.ask(1, operation, request);
  }

  async createKey(request) {
    const key = await this.admin('AdminCreateKey', { account: OWNER_ACCOUNT, ...request });
    return { accessKeyId: key.access_key_id, secretAccessKey: key.secret_access_key };
  }

  /** Without statements the key has no policy, and so all rights of its account. */
  keyWith(statements) {
    return this.createKey(statements.length === 0 ? {} : { policy: documentOf([IN_SINKS, ...statements]) });
  }

  async sessionWith(ofRole, ofSession) {
    const { arn } = await this.admin('AdminCreateRole', {
      account: OWNER_ACCOUNT,
      name: this.newName('role'),
      policy: documentOf([IN_SINKS, ...ofRole]),
      trust: { keys: [TEST_CREDENTIALS.accessKeyId] },
    });
    const Policy = ofSession.length === 0 ? undefined : documentOf([IN_SINKS, ...ofSession]);
    const { Credentials } = await this.owner('AssumeRole', { RoleArn: arn, RoleSessionName: 'test', Policy });
    const { AccessKeyId, SecretAccessKey, SessionToken } = Credentials;
    return { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey, sessionToken: SessionToken };
  }

  http(keys) {
    return patient(overHttp(this.cluster, keys));
  }

  /** A NATS connection that has logged in with these keys. The caller closes it. */
  async login({ accessKeyId, secretAccessKey, sessionToken }) {
    const login = loginOf(accessKeyId);
    const options = {
      servers: `nats://${this.#host}:4222`,
      user: accessKeyId,
      pass: sessionToken === undefined ? secretAccessKey : `${secretAccessKey}:${sessionToken}`,
      inboxPrefix: inboxPrefixOf(login),
    };
    let connection;
    await until(async () => Boolean((connection = await connect(options))));
    const send = overNats(connection, undefined, sessionToken && { 'X-Amz-Security-Token': sessionToken });
    const callAs = (sender) =>
      patient((operation, request) =>
        send(operation, request, requestSubjectOf(sender, operations[operation].subject)),
      );
    return {
      connection,
      call: callAs(withAddress(login, connection.info.client_ip)),
      callWithoutAddress: callAs(login),
    };
  }

  /** An anonymous request to the website of a bucket. */
  async visit(bucket, key) {
    const options = { hostname: this.#host, port: WEBSITE_PORT, path: `/${key}`, headers: { host: bucket } };
    const [response] = await once(get({ ...options, agent: false }), 'response');
    return { status: response.statusCode, page: await text(response) };
  }

  /** Deletes every version below the prefix. */
  async empty(Bucket, Prefix = '') {
    const { Versions = [], DeleteMarkers = [] } = await this.owner('ListObjectVersions', { Bucket, Prefix });
    const Objects = [...Versions, ...DeleteMarkers].map(({ Key, VersionId }) => ({ Key, VersionId }));
    if (Objects.length > 0) await this.owner('DeleteObjects', { Bucket, Delete: { Objects } });
  }

  async #defineSecondClass() {
    await this.admin('AdminDisks', { node: 1, action: 'set', disk: '1', kind: 'hdd' });
    const definition = { name: SECOND_CLASS, kind: 'hdd', data_shards: 1, parity_shards: 0 };
    await until(async () =>
      Boolean(await this.admin('AdminStorageClasses', { action: 'set', ...definition })),
    );
    await this.admin('AdminStorageClasses', { action: 'apply', name: SECOND_CLASS });
  }

  get #host() {
    return new URL(this.cluster.endpoint(1)).hostname;
  }
}
