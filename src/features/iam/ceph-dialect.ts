// Translates between the ARNs and policies of Ceph RGW and those of this store, for the one account that
// `[s3] ceph_account` names. That account stands for Ceph's default tenant, whose ARNs have no account.
//
// Invariants:
//   1. Only requests and replies are translated. A stored policy means the same with and without the setting.
//   2. Another account sees no difference, except that its `RoleArn` may name a role in Ceph's form.

import { textsOf, type Json } from '../../auth/policy/document.ts';
import { policyTextProblem } from '../../auth/policy/policy-text.ts';
import { operations } from '../../contracts/operations.ts';
import { mapHandlers, type OperationTable } from '../../s3/service/handler.ts';
import { anyFields, isObject, parsed } from '../../contracts/stored-fields.ts';

type Translation = (text: string) => string;
/** The beginning of a condition key, and its replacement. */
type Renaming = readonly [from: string, to: string];

const TRANSLATED_ACTION = /^(iam:|sts:|s3:(Get|Put)BucketPolicy$)/;
/** In a document, an ARN is a whole JSON string. */
const CEPH_ARN = /(?<=^|[^\\]")arn:aws:(?:iam|sts):::(role|user|oidc-provider|assumed-role)\//g;
const OWN_KEYS: readonly Renaming[] = [
  ['s3:ResourceTag/', 'predastore:ResourceTag/'],
  ['aws:TagKeys', 'predastore:PrincipalTagKeys'],
];
const CEPH_KEYS = OWN_KEYS.map(([from, to]): Renaming => [to, from]);

export function withCephDialect(table: OperationTable, account: string): OperationTable {
  const ownArn = new RegExp(
    `(?<=^|[^\\\\]")(arn:aws:(?:iam|sts)::)${account}(?=:(?:role|user|oidc-provider|assumed-role)/)`,
    'g',
  );
  const withAccount: Translation = (text) =>
    text.replace(
      CEPH_ARN,
      (_, kind: string) => `arn:aws:${kind === 'assumed-role' ? 'sts' : 'iam'}::${account}:${kind}/`,
    );
  const withoutAccount: Translation = (text) => text.replace(ownArn, '$1');
  const ownPolicy: Translation = (text) => withStatements(withAccount(text), ownStatement);
  const cephPolicy: Translation = (text) =>
    withStatements(withoutAccount(text), (statement) => withKeys(statement, CEPH_KEYS));
  const ofOthers = new Map([['RoleArn', withAccount]]);
  const replies = new Map([
    ['Arn', withoutAccount],
    ['OpenIDConnectProviderArn', withoutAccount],
    ['Policy', withoutAccount],
    ['AssumeRolePolicyDocument', percentEncoded(withoutAccount)],
    ['PolicyDocument', percentEncoded(cephPolicy)],
  ]);
  return mapHandlers(table, (handler, name) => {
    if (!TRANSLATED_ACTION.test(operations[name].action ?? '')) return handler;
    const namesPrincipals = name === 'PutBucketPolicy' || name === 'UpdateAssumeRolePolicy';
    const policy = namesPrincipals ? withAccount : ownPolicy;
    const requests = new Map([
      ...ofOthers,
      ['OpenIDConnectProviderArn', withAccount],
      ['AssumeRolePolicyDocument', withAccount],
      ['PolicyDocument', policy],
      ['Policy', policy],
    ]);
    return async (call) => {
      const { RoleArn: role } = call.parameters;
      // A web identity has no account, so its role decides.
      const isCeph =
        name === 'AssumeRoleWithWebIdentity'
          ? withAccount(String(role)).startsWith(`arn:aws:iam::${account}:`)
          : call.context.accountId === account;
      const parameters = translated(call.parameters, isCeph ? requests : ofOthers);
      const reply = await handler({ ...call, parameters });
      return isCeph ? { ...reply, result: translated(reply.result, replies) } : reply;
    };
  });
}

/** Translates the members with these names, at any depth. */
function translated(members: Json, byName: ReadonlyMap<string, Translation>): Json {
  const valueOf = (name: string, value: unknown): unknown => {
    if (typeof value === 'string') return byName.get(name)?.(value) ?? value;
    if (Array.isArray(value)) return value.map((item: unknown) => valueOf(name, item));
    return isObject(value) ? translated(value, byName) : value;
  };
  return Object.fromEntries(Object.entries(members).map(([name, value]) => [name, valueOf(name, value)]));
}

function percentEncoded(translate: Translation): Translation {
  return (text) => encodeURIComponent(translate(decodeURIComponent(text)));
}

/** Returns a malformed document unchanged, so that the handler refuses it with its own error. */
function withStatements(text: string, change: (statement: Json) => Json): string {
  if (policyTextProblem(text) !== undefined) return text;
  const document = parsed(anyFields, text);
  if (document === undefined) return text;
  const changed = (one: unknown): unknown => (isObject(one) ? change(one) : one);
  const { Statement: given } = document;
  return JSON.stringify({
    ...document,
    Statement: Array.isArray(given) ? given.map(changed) : changed(given),
  });
}

/** Ceph ignores the Principal of an identity's policy. Only `*` can be dropped without granting more. */
function ownStatement(statement: Json): Json {
  const { Principal: principal, ...rest } = statement;
  const kept = principal === '*' ? rest : statement;
  // For the actions of STS, `aws:TagKeys` means the tags of the request, as at AWS.
  const isOfS3 = textsOf(kept['Action'])?.every((action) => /^s3:/i.test(action)) === true;
  return isOfS3 ? withKeys(kept, OWN_KEYS) : kept;
}

/** A key keeps its name if the new one is taken, because one of the two conditions would be lost. */
function withKeys(statement: Json, renamings: readonly Renaming[]): Json {
  const { Condition: operators } = statement;
  if (!isObject(operators)) return statement;
  const renamed = (keys: Json): Json => {
    const result = new Map(Object.entries(keys));
    for (const [key, wanted] of Object.entries(keys)) {
      const [from, to] = renamings.find(([start]) => key.toLowerCase().startsWith(start.toLowerCase())) ?? [
        '',
        '',
      ];
      const name = to + key.slice(from.length);
      if (result.has(name)) continue;
      result.delete(key);
      result.set(name, wanted);
    }
    return Object.fromEntries(result);
  };
  const entries = Object.entries(operators).map(
    ([name, keys]) => [name, isObject(keys) ? renamed(keys) : keys] as const,
  );
  return { ...statement, Condition: Object.fromEntries(entries) };
}
