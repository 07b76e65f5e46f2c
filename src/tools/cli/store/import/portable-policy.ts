// Reduces the bucket policy of a source that follows AWS to the statements that mean the same here, so that
// its text never grants more than it did there.
//
// Users and accounts of the source do not exist here, or belong to other people. An Allow statement is
// therefore kept only if it names no particular caller. A Deny statement is always kept. `UnknownParts`
// decides about the parts that this store cannot evaluate.

import { actionsNamedBy } from '../../../../auth/policy/actions.ts';
import { ruleOfKey } from '../../../../auth/policy/condition-keys.ts';
import { compileCondition } from '../../../../auth/policy/condition.ts';
import { conditionTexts, PolicyProblem, STATEMENT_FIELDS } from '../../../../auth/policy/document.ts';
import { Pattern } from '../../../../auth/policy/pattern.ts';
import { S3Error } from '../../../../contracts/s3-errors.ts';
import { quoted } from './identities/archived-json.ts';
import type { Difference, ListDifference } from './identities/differences.ts';
import { isOfOtherApi } from './identities/minio-actions.ts';
import { allOf } from './identities/minio-export.ts';
import { unknownFields, UnknownParts, type EntryKind } from './unknown-parts.ts';

type Statement = Readonly<Record<string, unknown>>;

/** Policy variables, and the condition keys that describe the caller or its network at AWS. */
const ABOUT_CALLER = /\$\{|"(aws:(user|principal|source(acc|arn|owner|org|vpc))|jwt:|ldap:|sts:|svc:)/i;

const PRINCIPAL_TYPES = ['AWS', 'CanonicalUser', 'Federated', 'Service'];

const ACTIONS: EntryKind = {
  noun: 'action',
  translate: (action) =>
    /^(\*$|s3:)/i.test(action) && actionsNamedBy(action).length > 0 ? action : undefined,
  matchesNothing: isOfOtherApi,
  widen: () => ['*'],
};

const RESOURCES: EntryKind = {
  noun: 'resource',
  translate: (arn) => {
    const { malformed, variables } = new Pattern(arn, { wildcards: true, variables: true });
    const hasValues = !malformed && variables.every((name) => ruleOfKey(name)?.supported === true);
    return hasValues && /^(\*$|arn:aws:s3:::[^/])/.test(arn) ? arn : undefined;
  },
  widen: () => ['*'],
};

export interface PortablePolicy {
  /** Undefined if no statement remains. */
  readonly value: string | undefined;
  readonly leftOut?: string;
}

export function portablePolicy(text: string): PortablePolicy {
  const written = statementsOf(text);
  const listed = new Set<string>();
  const list: ListDifference = ({ message }) => void listed.add(message);
  // A Deny that names a user of the source has no effect here, so that user would get what is allowed.
  const hasException = written.some((one) => !isAllow(one) && namesCaller(one));
  const kept = written.filter((one) => !isAllow(one) || !(hasException || namesCaller(one)));
  if (kept.length < written.length || hasException)
    listed.add(
      `it depends on users or accounts of the source, so ${written.length - kept.length} of its Allow ` +
        'statements were left out; write it again for the users here.',
    );
  const statements = kept.flatMap((one) => understood(one, list));
  if (listed.size === 0) return { value: text };
  return { value: withStatements(text, statements), leftOut: [...listed].join(' ') };
}

/** The statement without the parts that this store cannot evaluate, or nothing. */
function understood(statement: Statement, list: ListDifference): readonly Statement[] {
  const differences: Difference[] = [];
  const unknown = new UnknownParts(!isAllow(statement), 'the policy', (difference) => {
    differences.push(difference);
    list(difference);
  });
  const principals = principalsOf(statement);
  const { known: Condition, parts } = conditionsOf(statement);
  const limits = [
    ...(isAllow(statement) || isDeny(statement) ? [] : ['its effect']),
    ...unknownFields(statement, [...STATEMENT_FIELDS]),
    ...(principals === undefined ? ['its principal'] : []),
    ...parts,
  ];
  if (!unknown.remainsWithout(limits)) return [];
  const actions = fieldOf(statement, 'Action', ACTIONS, unknown);
  const resources = fieldOf(statement, 'Resource', RESOURCES, unknown);
  if (actions === undefined || resources === undefined) return [];
  if (differences.length === 0) return [statement];
  const Effect = isAllow(statement) ? 'Allow' : 'Deny';
  const { Sid } = statement;
  return [{ Sid, Effect, ...(principals ?? { Principal: '*' }), ...actions, ...resources, Condition }];
}

/** Undefined unless the statement has either Principal or NotPrincipal, in a form that AWS has. */
function principalsOf({ Principal, NotPrincipal }: Statement): Statement | undefined {
  if (Principal !== undefined && NotPrincipal !== undefined) return undefined;
  const value = Principal ?? NotPrincipal;
  const types = isObject(value) ? Object.keys(value) : [];
  const isKnown =
    value === '*' || (types.length > 0 && types.every((type) => PRINCIPAL_TYPES.includes(type)));
  return isKnown ? { Principal, NotPrincipal } : undefined;
}

function conditionsOf({ Condition }: Statement): { known?: Statement; parts: readonly string[] } {
  const known: Record<string, Statement> = {};
  const parts: string[] = [];
  try {
    for (const text of conditionTexts(Condition)) {
      const { operator, key, wanted } = text;
      if (compileCondition(text, true).unsupported || /^sts:/i.test(key))
        parts.push(`its condition on ${quoted(key)}`);
      else known[operator] = { ...known[operator], [key]: wanted };
    }
  } catch (error) {
    if (!(error instanceof PolicyProblem)) throw error;
    return { parts: ['its condition'] };
  }
  return { ...(Object.keys(known).length > 0 && { known }), parts };
}

/** The field `name` or its Not- form. Undefined if the statement can no longer match a request. */
function fieldOf(
  statement: Statement,
  name: string,
  kind: EntryKind,
  unknown: UnknownParts,
): Statement | undefined {
  const textsIn = (field: string): readonly string[] =>
    allOf(statement[field]).map((one) => (typeof one === 'string' ? one : JSON.stringify(one)));
  const written = { included: textsIn(name), excluded: textsIn(`Not${name}`) };
  if (written.included.length > 0 && written.excluded.length > 0) {
    if (!unknown.remainsWithout([`its field "Not${name}"`])) return undefined;
    written.excluded = [];
  }
  const { included, excluded } = unknown.entries(written, kind);
  if (included.length === 0 || excluded.includes('*')) return undefined;
  return excluded.length > 0 ? { [`Not${name}`]: excluded } : { [name]: [...new Set(included)] };
}

/** What remains of a policy that this cluster refuses as a whole. */
export function onlyDenials(text: string): string | undefined {
  return withStatements(text, statementsOf(text).filter(isDeny));
}

export function allowsAnything(text: string): boolean {
  return !statementsOf(text).every(isDeny);
}

/** The order of actions, resources, principals and the values of a condition has no meaning. */
export function withSortedLists(text: string): string {
  const sorted = (_: string, value: unknown): unknown =>
    Array.isArray(value) && !value.some(isObject) ? value.map((item) => JSON.stringify(item)).sort() : value;
  try {
    return JSON.stringify(JSON.parse(text), sorted);
  } catch (error) {
    if (error instanceof SyntaxError) return text;
    throw error;
  }
}

export function statementsOf(text: string): readonly Statement[] {
  const statements: unknown[] = [documentOf(text)['Statement']].flat();
  if (statements.every(isObject)) return statements;
  throw new S3Error('MalformedPolicy', 'The policy has no valid statements.');
}

function documentOf(text: string): Statement {
  let document: unknown;
  try {
    document = JSON.parse(text);
  } catch (error) {
    throw new S3Error('MalformedPolicy', 'The policy is not JSON.', {}, error);
  }
  return isObject(document) ? document : {};
}

function withStatements(text: string, statements: readonly Statement[]): string | undefined {
  return statements.length === 0 ? undefined : JSON.stringify({ ...documentOf(text), Statement: statements });
}

function isObject(value: unknown): value is Statement {
  return typeof value === 'object' && value !== null;
}

function isAllow({ Effect }: Statement): boolean {
  return Effect === 'Allow';
}

function isDeny({ Effect }: Statement): boolean {
  return Effect === 'Deny';
}

function namesCaller({ Action: _named, NotAction: _excluded, ...statement }: Statement): boolean {
  const principal = JSON.stringify(statement['Principal'] ?? null);
  const isEverybody = ['"*"', '{"AWS":"*"}', '{"AWS":["*"]}'].includes(principal);
  return !isEverybody || ABOUT_CALLER.test(JSON.stringify(statement));
}
