// Reduces the bucket policy of a source that follows AWS to the statements that mean the same here, so that
// its text never grants more than it did there.
//
// Users and accounts of the source do not exist here, or belong to other people. An Allow statement is
// therefore kept only if it names no particular caller. A Deny statement is always kept.

import { S3Error } from '../../../../contracts/s3-errors.ts';

type Statement = Readonly<Record<string, unknown>>;

/** Policy variables, and the condition keys that describe the caller or its network at AWS. */
const ABOUT_CALLER = /\$\{|"(aws:(user|principal|source(acc|arn|owner|org|vpc))|jwt:|ldap:|sts:|svc:)/i;

export interface PortablePolicy {
  /** Undefined if no statement remains. */
  readonly value: string | undefined;
  readonly leftOut?: string;
}

export function portablePolicy(text: string): PortablePolicy {
  const statements = statementsOf(text);
  // A Deny that names a user of the source has no effect here, so that user would get what is allowed.
  const hasException = statements.some((statement) => isDeny(statement) && namesCaller(statement));
  const kept = statements.filter((one) => isDeny(one) || !(hasException || namesCaller(one)));
  if (kept.length === statements.length && !hasException) return { value: text };
  const leftOut =
    `it depends on users or accounts of the source, so ${statements.length - kept.length} of its Allow ` +
    'statements were left out; write it again for the users here';
  return { value: withStatements(text, kept), leftOut };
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

function isDeny({ Effect }: Statement): boolean {
  return Effect === 'Deny';
}

function namesCaller(statement: Statement): boolean {
  const principal = JSON.stringify(statement['Principal'] ?? null);
  const isEverybody = ['"*"', '{"AWS":"*"}', '{"AWS":["*"]}'].includes(principal);
  return !isEverybody || ABOUT_CALLER.test(JSON.stringify(statement));
}
