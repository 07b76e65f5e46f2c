// The services of AWS's query protocol, and the operation that answers each of their actions.
//
// An action has the name of its operation. Its parameters and its result are the members of the operation's
// declaration, under AWS's names (parameters.ts, replies.ts), so an action needs no code in the gateway.

import { operationNames, operations, type OperationName } from '../../../contracts/operations.ts';

export interface QueryAction {
  /** The request proves its caller in another way. A signature that it carries is ignored, as at AWS. */
  readonly unsigned?: true;
}

export interface QueryService {
  /** The service in the scope of a signature. */
  readonly name: 'sts' | 'iam';
  /** The `Version` parameter of its requests. */
  readonly version: string;
  readonly namespace: string;
  readonly actions: Readonly<Partial<Record<OperationName, QueryAction>>>;
}

export const STS: QueryService = {
  name: 'sts',
  version: '2011-06-15',
  namespace: 'https://sts.amazonaws.com/doc/2011-06-15/',
  actions: {
    AssumeRole: {},
    AssumeRoleWithWebIdentity: { unsigned: true },
    GetCallerIdentity: {},
    GetFederationToken: {},
    GetSessionToken: {},
  },
};

export const IAM: QueryService = {
  name: 'iam',
  version: '2010-05-08',
  namespace: 'https://iam.amazonaws.com/doc/2010-05-08/',
  actions: Object.fromEntries(
    operationNames.filter((name) => operations[name].action?.startsWith('iam:')).map((name) => [name, {}]),
  ),
};
