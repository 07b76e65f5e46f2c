// Creates the accounts, users and role sessions of tests that call the IAM API with the AWS SDK.

import { awsClientsOf } from './aws-sdk-clients.ts';

export const outcome = (answer) =>
  answer.then(
    () => 'OK',
    (error) => error.Code ?? error.Error?.Code ?? error.name,
  );

/** `started` returns the TestCluster. */
export function iamCallers(started) {
  let accounts = 0;
  const clientsOf = (credentials) => awsClientsOf(started(), credentials);
  const holderOf = (key) =>
    clientsOf({
      accessKeyId: key.AccessKeyId,
      secretAccessKey: key.SecretAccessKey,
      sessionToken: key.SessionToken,
    });

  /** A key from an operator, by default the first of a new account. */
  async function operatorsKey(account = String(500_000_000_000 + (accounts += 1)), limits = {}) {
    const key = await started().ask(1, 'AdminCreateKey', { account, ...limits });
    return {
      account,
      ...clientsOf({ accessKeyId: key.access_key_id, secretAccessKey: key.secret_access_key }),
    };
  }

  async function userWithKey({ iam }, UserName) {
    const { User } = await iam.createUser({ UserName });
    return { User, ...holderOf((await iam.createAccessKey({ UserName })).AccessKey) };
  }

  const assume = async ({ sts }, RoleArn) =>
    holderOf((await sts.assumeRole({ RoleArn, RoleSessionName: 'test' })).Credentials);

  return { assume, clientsOf, holderOf, operatorsKey, userWithKey };
}
