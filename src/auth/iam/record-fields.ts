// Reads the fields of one of Spinifex's JSON records, and names the field that makes a record unreadable.
//
// Invariants:
//   1. A problem never contains the value of a field, because values include secrets.
//   2. Unknown fields are ignored, so that a later Spinifex can add some. RESTRICTIONS lists the exceptions.

import { ACCOUNT_ID_PATTERN } from '../../base/core/ids.ts';
import { IAM_LIST_MAX, IAM_RECORD_BYTES_MAX } from '../../base/core/limits.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';
import { parseIdentityPolicy, PolicyProblem, type Json, type Policy } from '../policy/document.ts';
import { parseSpinifexPolicy } from '../policy/spinifex-policy.ts';
import type { SecretBox } from './secret-box.ts';
import { anyFields, isObject, parsed } from '../../contracts/stored-fields.ts';

export interface RecordProblem {
  /** Absent if the problem concerns the whole record. */
  readonly field?: string;
  /** Completes a sentence about the field or the record, such as "is missing". */
  readonly reason: string;
}

export interface Reading<Record> {
  readonly record: Record | undefined;
  readonly problem: RecordProblem | undefined;
}

export type RecordReader<Record> = (bytes: Uint8Array, secrets: SecretBox) => Reading<Record>;

/** Replaces a policy that exists and cannot be read, because that policy may have contained a Deny. */
export const DENIES_EVERYTHING: Policy = parseIdentityPolicy(
  JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Deny', Action: '*', Resource: '*' }] }),
);

/**
 * Likely names for the features of AWS that restrict a principal. Spinifex 1.29 has none of these features.
 * Ignoring one would grant too much, so a record is refused if it sets such a field and its reader does not
 * use it.
 */
const RESTRICTIONS = [
  ...['permissions_boundary', 'permissions_boundary_arn', 'service_control_policies'],
  ...['session_policy', 'session_policies', 'session_policy_arns', 'policy', 'policy_arns'],
  ...['revoked', 'revoked_at', 'disabled', 'expires_at'],
];
/** How Go writes a field that is not set. */
const UNSET: ReadonlySet<string> = new Set([
  ...['null', '""', '[]', '{}', 'false', '0'],
  '"0001-01-01T00:00:00Z"',
]);

/** `substitute` replaces an unreadable record whose absence would grant more than the record might. */
export function recordReader<Record>(
  read: (fields: Fields) => Record,
  substitute?: Record,
): RecordReader<Record> {
  return (bytes, secrets) => {
    try {
      const fields = new Fields(parseObject(bytes), secrets);
      const record = read(fields);
      fields.refuseRestrictions();
      return { record, problem: fields.policyProblem };
    } catch (error) {
      if (!(error instanceof UnreadableRecord)) throw error;
      return { record: substitute, problem: error.problem };
    }
  };
}

class UnreadableRecord extends Error {
  override readonly name = 'UnreadableRecord';
  readonly problem: RecordProblem;

  constructor(problem: RecordProblem) {
    super(problem.reason);
    this.problem = problem;
  }
}

function parseObject(bytes: Uint8Array): Json {
  if (bytes.length > IAM_RECORD_BYTES_MAX)
    throw new UnreadableRecord({ reason: `has more than ${IAM_RECORD_BYTES_MAX} bytes` });
  const value = parsed(anyFields, bytes);
  if (value !== undefined) return value;
  throw new UnreadableRecord({ reason: 'is not a JSON object' });
}

export class Fields {
  /** Set if a policy document was replaced with DENIES_EVERYTHING. The rest of the record stays valid. */
  policyProblem: RecordProblem | undefined;
  readonly #values: Json;
  readonly #secrets: SecretBox;
  readonly #used = new Set<string>();

  constructor(values: Json, secrets: SecretBox) {
    this.#values = values;
    this.#secrets = secrets;
  }

  text(field: string): string {
    return this.optionalText(field) ?? refuse(field, 'is missing');
  }

  optionalText(field: string): string | undefined {
    const value = this.#use(field) ?? '';
    if (typeof value !== 'string') return refuse(field, 'is not a string');
    return value === '' ? undefined : value;
  }

  /** A string that `isValid` accepts. `expected` describes such a string. */
  matching(field: string, expected: string, isValid: (text: string) => boolean): string {
    const value = this.text(field);
    return isValid(value) ? value : refuse(field, `is not ${expected}`);
  }

  oneOf<const Value extends string>(field: string, known: readonly Value[], ifAbsent?: Value): Value {
    const value = ifAbsent === undefined ? this.text(field) : (this.optionalText(field) ?? ifAbsent);
    return known.find((one) => one === value) ?? refuse(field, `is not one of ${known.join(', ')}`);
  }

  account(field: string): string {
    return this.matching(field, 'an account ID of 12 digits', (text) => ACCOUNT_ID_PATTERN.test(text));
  }

  timeMs(field: string): number {
    return isoTimeMs(this.matching(field, 'a time', (text) => !Number.isNaN(isoTimeMs(text))));
  }

  /** Decrypts the field. */
  secret(field: string): string {
    return (
      this.#secrets.open(this.text(field)) ?? refuse(field, 'cannot be decrypted with [iam] master_key_path')
    );
  }

  /** Go writes null for an empty list. */
  texts(field: string): readonly string[] {
    const value = this.#use(field) ?? [];
    return Array.isArray(value) ? textsIn(field, value) : refuse(field, 'is not a list');
  }

  policy(field: string): Policy {
    return this.#parsePolicy(field, this.text(field));
  }

  /** The values of an object that has a policy document for each name. */
  policies(field: string): readonly Policy[] {
    const value = this.#use(field) ?? {};
    if (!isObject(value)) return refuse(field, 'is not an object');
    return textsIn(field, Object.values(value)).map((text) => this.#parsePolicy(field, text));
  }

  refuseRestrictions(): void {
    for (const field of RESTRICTIONS) {
      if (!this.#used.has(field) && !UNSET.has(JSON.stringify(this.#values[field] ?? null)))
        refuse(field, 'may restrict access, and this release cannot enforce it');
    }
  }

  #use(field: string): unknown {
    this.#used.add(field);
    return this.#values[field];
  }

  #parsePolicy(field: string, text: string): Policy {
    try {
      return parseSpinifexPolicy(text);
    } catch (error) {
      if (!(error instanceof PolicyProblem)) throw error;
      this.policyProblem ??= { field, reason: `has an invalid policy (${error.message})` };
      return DENIES_EVERYTHING;
    }
  }
}

function textsIn(field: string, values: readonly unknown[]): readonly string[] {
  if (values.length > IAM_LIST_MAX) return refuse(field, `has more than ${IAM_LIST_MAX} entries`);
  const areTexts = values.every((one) => typeof one === 'string');
  return areTexts ? values : refuse(field, 'has an entry that is not a string');
}

function refuse(field: string, reason: string): never {
  throw new UnreadableRecord({ field, reason });
}
