// Draws the policies of a store that is imported, and evaluates them. It shares no code with the product.
//
// A part that the product cannot know may mean anything at the source. The evaluator gives it the meaning
// that allows the least: it does not match in an Allow, and it matches in a Deny.

import fc from './fast-check.ts';

const S3 = 'arn:aws:s3:::';
/** The third value beside true and false. */
const UNKNOWN = undefined;
const some = (results) => results.includes(true) || (results.includes(UNKNOWN) ? UNKNOWN : false);
const not = (result) => (result === UNKNOWN ? UNKNOWN : !result);
const every = (results) => not(some(results.map(not)));

const expressions = new Map();

export function isLike(pattern, text) {
  if (!expressions.has(pattern)) {
    const escaped = pattern.replace(/[.+^${}()|[\]\\]/g, '\\$&');
    expressions.set(pattern, new RegExp(`^${escaped.replaceAll('*', '.*').replaceAll('?', '.')}$`, 's'));
  }
  return expressions.get(pattern).test(text);
}

const KNOWN = {
  actions: [
    ...['*', 's3:*', 's3:*', 's3:Get*', 's3:*Object', 's3:GetObject', 's3:PutObject', 's3:DeleteObject'],
    ...['s3:ListBucket', 's3:DeleteObjectVersion', 's3:PutBucketPolicy'],
  ],
  resources: [
    '*',
    ...['*', 'web-logs', 'web-logs/*', 'web-logs*', '*-logs/*', '*-logs', 'web-log?/*'].map(
      (one) => S3 + one,
    ),
    ...['web-logs/public/*', 'web-logs/a', 'web-logs/home/${aws:username}/*'].map((one) => S3 + one),
  ],
  principals: ['*', { AWS: '*' }, { AWS: ['*'] }],
  conditions: [
    { IpAddress: { 'aws:SourceIp': ['10.0.0.0/8'] } },
    { NotIpAddress: { 'aws:SourceIp': ['10.0.0.0/8'] } },
    { StringLike: { 'aws:Referer': ['pay*'] } },
    { StringNotEquals: { 'aws:Referer': ['payroll'] } },
    { StringEquals: { 'aws:username': ['ann'] } },
    { Bool: { 'aws:SecureTransport': ['false'] } },
    { StringLike: { 's3:prefix': ['public/*'] } },
    { StringNotEquals: { 's3:prefix': ['public/'] } },
  ],
};
const STRANGE = {
  // MinIO lets some actions of other services imply those of S3.
  actions: ['s3express:CreateSession', 'future:Read', 's3:FutureAction'],
  resources: [
    ...['**', '**', 'arn:aws:s3tables:::bucket/*', 'arn:minio:kms:::*', 'arn:aws-cn:s3:::web-logs/*'],
    ...['arn:*', 'arn:aws:s3:eu-west-1::web-logs/*', 'web-logs/*', `${S3}web-logs/\${aws:Future}/*`],
  ],
  principals: [
    { AWS: ['arn:aws:iam::222222222222:root'] },
    { AWS: 'arn:aws:iam::222222222222:user/ann' },
    { Federated: 'future.example' },
    { Future: '*' },
    { AWS: ['arn:aws:iam::222222222222:root'], Future: '*' },
  ],
  conditions: [
    { StringEquals: { 'aws:Future': ['a'] } },
    { StringNotEquals: { 'aws:Future': ['a'] } },
    { Null: { 'future:key': ['true'] } },
    { StringResembles: { 'aws:Referer': ['payroll'] } },
    { 'ForMostValues:StringEquals': { 'aws:username': ['ann'] } },
    { NotIpAddress: { 'aws:SourceIp': ['office'] } },
    { StringNotEquals: { 'aws:PrincipalOrgID': ['o-1'] } },
  ],
};

const weighted = (...pairs) => fc.oneof(...pairs.map(([weight, arbitrary]) => ({ weight, arbitrary })));
const part = (kind) => weighted([6, fc.constantFrom(...KNOWN[kind])], [1, fc.constantFrom(...STRANGE[kind])]);
const parts = (kind) => fc.uniqueArray(part(kind), { minLength: 1, maxLength: 3 });
const field = (name, value) => value.map((drawn) => ({ [name]: drawn }));
const orNegated = (name, value) => weighted([5, field(name, value)], [1, field(`Not${name}`, value)]);
const merged = (...fields) => fc.tuple(...fields).map((drawn) => Object.assign({}, ...drawn));

function statementOf(Effect, hasPrincipal) {
  const both = merged(field('Resource', parts('resources')), field('NotResource', parts('resources')));
  return merged(
    fc.constant({ Effect }),
    hasPrincipal
      ? weighted([15, field('Principal', part('principals'))], [1, field('NotPrincipal', part('principals'))])
      : fc.constant({}),
    orNegated('Action', parts('actions')),
    weighted([15, orNegated('Resource', parts('resources'))], [1, both]),
    weighted([2, fc.constant({})], [1, field('Condition', part('conditions'))]),
    weighted([60, fc.constant({})], [1, fc.constant({ Unless: 'future' })]),
  );
}

/** The statements of a policy. Many begin with a wide Allow, because a lost Deny shows only beside one. */
export function sourceStatements({ hasPrincipal }) {
  const wide = {
    Effect: 'Allow',
    ...(hasPrincipal && { Principal: '*' }),
    Action: ['s3:*'],
    Resource: [`${S3}web-logs`, `${S3}web-logs/*`],
  };
  return fc
    .tuple(
      fc.oneof(fc.constant(wide), statementOf('Allow', hasPrincipal)),
      fc.array(fc.oneof(statementOf('Allow', hasPrincipal), statementOf('Deny', hasPrincipal)), {
        maxLength: 2,
      }),
    )
    .map(([first, others]) => [first, ...others]);
}

/** The drawn parts are the very values of these tables. */
const isKnown = (kind, value) => KNOWN[kind].includes(value);

function matchesAction(pattern, { action }) {
  return isKnown('actions', pattern) ? isLike(pattern, action) : UNKNOWN;
}

function matchesResource(pattern, { resource, userName, isMinio }) {
  // MinIO stores the resource `*` as `**`.
  if (pattern === '**' && isMinio) return true;
  // An unknown variable may have any value, but the text around it must match.
  if (pattern.includes('${aws:Future}'))
    return isLike(pattern.replace('${aws:Future}', '*'), S3 + resource) && UNKNOWN;
  if (!isKnown('resources', pattern)) return UNKNOWN;
  // MinIO also compares a pattern with the name without its last slash, as plain text.
  if (isMinio && `${pattern}/` === S3 + resource) return true;
  // A variable without a value stays as text, which no key has.
  return isLike(
    pattern.replace('${aws:username}', (text) => userName ?? text),
    S3 + resource,
  );
}

function holds(condition, { address, referer, isSecure, userName, prefix }) {
  if (!isKnown('conditions', condition)) return UNKNOWN;
  const [[operator, values]] = Object.entries(condition);
  if ('s3:prefix' in values) {
    return operator === 'StringLike' ? prefix?.startsWith('public/') === true : prefix !== 'public/';
  }
  return {
    IpAddress: address.startsWith('10.'),
    NotIpAddress: !address.startsWith('10.'),
    StringLike: referer?.startsWith('pay') === true,
    StringNotEquals: referer !== 'payroll',
    StringEquals: userName === 'ann',
    Bool: !isSecure,
  }[operator];
}

/** MinIO compares the names under `AWS` with the empty name of the anonymous caller. */
function matchesPrincipal(principal, { isMinio }) {
  if (isKnown('principals', principal)) return true;
  return isMinio && Object.keys(principal).join() === 'AWS' ? false : UNKNOWN;
}

function applies(statement, request) {
  const any = (matches) => (list) => some([list].flat().map((one) => matches(one, request)));
  const tests = {
    Action: any(matchesAction),
    Resource: any(matchesResource),
    Principal: any(matchesPrincipal),
  };
  return every(
    Object.entries(statement).map(([name, value]) => {
      if (name === 'Effect') return true;
      if (name === 'Condition') return holds(value, request);
      return name.startsWith('Not') ? not(tests[name.slice(3)](value)) : tests[name]?.(value);
    }),
  );
}

export function sourceDenies(statements, request) {
  return statements.some((one) => one.Effect === 'Deny' && applies(one, request) !== false);
}

/** `request.resource` is what the source compares, without `arn:aws:s3:::`. */
export function sourceAllows(statements, request) {
  const isAllowed = statements.some((one) => one.Effect === 'Allow' && applies(one, request) === true);
  return isAllowed && !sourceDenies(statements, request);
}
