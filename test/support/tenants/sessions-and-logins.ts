// The ways in which a tenant calls without signing with its key: a role session over HTTP, and NATS
// connections that have logged in with the key or with that session. They have the signature of callers.ts.

import { inboxPrefixOf, loginOf, requestSubjectOf } from '../../../src/net/bus/logins/login-subjects.ts';
import { operations } from '../../../src/contracts/operations.ts';
import { overHttp, overNats } from './callers.ts';

export const LOGINS = ['keyLogin', 'sessionLogin'];
export const SESSIONS_AND_LOGINS = ['session', ...LOGINS];

/** Only the account limits the session. `*` leaves out the actions that are named after it. */
const WIDEST_POLICY = JSON.stringify({
  Version: '2012-10-17',
  Statement: [
    { Effect: 'Allow', Action: ['*', 's3:Replicate*', 's3:Snapshot*', 'predastore:Admin'], Resource: '*' },
  ],
});

/** Returns a caller for each of SESSIONS_AND_LOGINS. The roles of all tenants have the same name. */
export async function sessionsAndLoginsOf(sites, keys) {
  const trust = { keys: [keys.accessKeyId] };
  const role = { account: keys.accountId, name: 'everything', policy: WIDEST_POLICY, trust };
  const { arn } = await sites.home.ask(1, 'AdminCreateRole', role);
  const keyLogin = await overLogin(sites, keys);
  const request = { RoleArn: arn, RoleSessionName: 'isolation', Policy: WIDEST_POLICY };
  const { AccessKeyId, SecretAccessKey, SessionToken } = (await keyLogin('AssumeRole', request)).Credentials;
  const session = { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey, sessionToken: SessionToken };
  return { session: overHttp(sites.home, session), keyLogin, sessionLogin: await overLogin(sites, session) };
}

/** Unsigned requests, by default on the login's own subjects. */
async function overLogin(sites, { accessKeyId, secretAccessKey, sessionToken }) {
  const login = loginOf(accessKeyId);
  const connection = await sites.connectWith({
    user: accessKeyId,
    pass: sessionToken === undefined ? secretAccessKey : `${secretAccessKey}:${sessionToken}`,
    inboxPrefix: inboxPrefixOf(login),
  });
  const call = overNats(connection, undefined, sessionToken && { 'X-Amz-Security-Token': sessionToken });
  return (operation, request, subject = requestSubjectOf(login, operations[operation].subject)) =>
    call(operation, request, subject);
}
