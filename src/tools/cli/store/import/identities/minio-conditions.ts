// Translates the conditions and variables of MinIO's policies. Those about the caller are decided here,
// because each imported user has its own policy, and its name may differ from the one at MinIO.

import { compileCondition, type ConditionText } from '../../../../../auth/policy/condition.ts';
import { BUCKET_POLICY_BYTES_MAX } from '../../../../../base/core/limits.ts';

/** What MinIO knows about a caller before any request. */
export interface MinioCaller {
  /** For a service account, that of its parent. Empty for an anonymous caller. */
  readonly userName: string;
  readonly type: 'User' | 'AssumedRole' | 'Account' | 'Anonymous';
  readonly groups: readonly string[];
}

/** A boolean if it is the same for every request. Undefined if no condition here means the same. */
type Translated = ConditionText | boolean | undefined;

const JWT_CLAIMS = [
  'sub iss aud jti upn name groups given_name family_name middle_name nickname preferred_username profile',
  'picture website email gender birthdate phone_number address scope client_id',
].flatMap((line) => line.split(' '));
const CALLER_KEY = new RegExp(
  `^(aws:(username|userid|principaltype|groups)|ldap:(user|username|groups)|jwt:(${JWT_CLAIMS.join('|')}))$`,
);
const VARIABLE = /\$\{([^{}]*)\}/g;
const STRING_OPERATOR = /^(ForAllValues:|ForAnyValue:)?String(Not)?(Equals|EqualsIgnoreCase|Like)$/;

const SIGNATURE_KEYS = ['s3:authType', 's3:signatureversion'];
/** If a request lacks one of these, MinIO compares an empty text. */
const EMPTY_IF_ABSENT: ReadonlySet<string> = new Set(['aws:Referer', 'aws:UserAgent', ...SIGNATURE_KEYS]);
const OPTIONAL_TEXTS: ReadonlySet<string> = new Set([
  's3:prefix',
  's3:delimiter',
  's3:max-keys',
  's3:x-amz-metadata-directive',
  's3:x-amz-server-side-encryption',
  's3:x-amz-server-side-encryption-customer-algorithm',
  's3:x-amz-storage-class',
]);
/** The other keys that have the same values here, with their operators. */
const OPERATORS: ReadonlyMap<string, RegExp> = new Map([
  ['aws:SourceIp', /^(Not)?IpAddress$/],
  ['aws:SecureTransport', /^Bool$/],
  ['aws:CurrentTime', /^Date/],
  ['aws:EpochTime', /^Numeric/],
  ['s3:max-keys', /^Numeric/],
]);

function callerValuesOf(key: string, { userName, type, groups }: MinioCaller): readonly string[] {
  if (['aws:username', 'aws:userid', 'ldap:username'].includes(key)) return [userName];
  if (key === 'aws:principaltype') return [type];
  return key.endsWith(':groups') ? groups : [];
}

/**
 * Fills in the variables about the caller. As at MinIO, one without a value stays as literal text. Any other
 * variable becomes `otherwise`; without that, the result is undefined.
 */
export function withCallerValues(text: string, caller: MinioCaller, otherwise?: string): string | undefined {
  const names = [...text.matchAll(VARIABLE)].map(([, name = '']) => name);
  if (otherwise === undefined && !names.every((name) => CALLER_KEY.test(name))) return undefined;
  return text.replace(VARIABLE, (whole, name: string) =>
    CALLER_KEY.test(name) ? (callerValuesOf(name, caller).find(Boolean) ?? whole) : (otherwise ?? whole),
  );
}

/** The values of the result have no variables. */
export function translateCondition(written: ConditionText, caller: MinioCaller, isDeny: boolean): Translated {
  const wanted = written.wanted.flatMap((value) => withCallerValues(value, caller) ?? []);
  if (wanted.length === 0 || wanted.length < written.wanted.length) return undefined;
  if (wanted.some(({ length }) => length > BUCKET_POLICY_BYTES_MAX)) return undefined;
  const condition = { ...written, wanted };
  if (CALLER_KEY.test(written.key)) return holdsAtMinio(condition, callerValuesOf(written.key, caller));
  if (caller.type === 'Anonymous' && SIGNATURE_KEYS.includes(written.key))
    return holdsAtMinio(condition, ['']);
  const translated = ofText(condition) ?? ofOtherType(condition, isDeny);
  return typeof translated === 'object' && compileCondition(translated, false).unsupported
    ? undefined
    : translated;
}

/** MinIO negates the result of a quantifier, and AWS each comparison. */
function holdsAtMinio(condition: ConditionText, values: readonly string[]): boolean | undefined {
  const { operator } = condition;
  if (operator !== 'Null' && !STRING_OPERATOR.test(operator)) return undefined;
  const positive = compileCondition(
    { ...condition, operator: operator.replace('Not', '') },
    false,
    () => true,
  );
  return positive.unsupported ? undefined : positive.holds(() => values) !== operator.includes('Not');
}

/** These keys have one value at most, so only a request without one can be decided differently. */
function ofText(condition: ConditionText): Translated {
  const { key, operator } = condition;
  if (!EMPTY_IF_ABSENT.has(key) && !OPTIONAL_TEXTS.has(key)) return undefined;
  const holdsIfAbsent = holdsAtMinio(condition, EMPTY_IF_ABSENT.has(key) ? [''] : []);
  if (holdsIfAbsent === undefined) return undefined;
  if (operator === 'Null') return EMPTY_IF_ABSENT.has(key) ? holdsIfAbsent : condition;
  const plain = operator.slice(operator.indexOf(':') + 1);
  if (holdsIfAbsent === plain.includes('Not')) return { ...condition, operator: plain };
  return { ...condition, operator: holdsIfAbsent ? `${plain}IfExists` : `ForAnyValue:${plain}` };
}

function ofOtherType(condition: ConditionText, isDeny: boolean): Translated {
  const { key, operator } = condition;
  if (OPERATORS.get(key)?.test(operator) !== true) return undefined;
  // At MinIO it is false for an absent key.
  if (operator === 'NumericNotEquals') return { ...condition, operator: `ForAnyValue:${operator}` };
  // A request over NATS may have no value, and must not escape the Deny.
  return operator === 'Bool' && isDeny ? { ...condition, operator: 'BoolIfExists' } : condition;
}
