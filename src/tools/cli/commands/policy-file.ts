// Reads the policy files of keys and roles, and explains mistakes that the cluster's reply would not.
//
// The cluster answers with the messages of AWS, which name no position. It also accepts a statement that it
// cannot evaluate, and then lets an Allow grant nothing and a Deny apply.

import { existsSync } from 'node:fs';
import { ruleOfKey } from '../../../auth/policy/condition-keys.ts';
import { parseOperator, type Condition } from '../../../auth/policy/condition.ts';
import { PolicyProblem, parseNewIdentityPolicy } from '../../../auth/policy/document.ts';
import { scopeOf } from '../../../auth/policy/key-scope.ts';
import { parseTrustPolicy } from '../../../auth/policy/trust-policy.ts';
import { checkNewPolicyText } from '../../../auth/policy/policy-text.ts';
import { messageOf } from '../../../base/core/errors.ts';
import { BUCKET_POLICY_BYTES_MAX } from '../../../base/core/limits.ts';
import { readTextFile } from '../../../base/platform/text-file.ts';
import { misuse } from '../command.ts';

export interface PolicyFile {
  readonly text: string;
  /** One sentence for each statement that will not do what it says. */
  readonly warnings: readonly string[];
}

/** A string, or a comma before a closing bracket. Matching the strings skips the commas in them. */
const STRING_OR_TRAILING_COMMA = /"(?:[^"\\]|\\.)*"|,(?=\s*[\]}])/g;

export function readPolicyFile(file: string): PolicyFile {
  return readChecked(file, (text, source) =>
    [...warningsOf(text), ...copiedPatternWarnings(text)].map((warning) => `${source}: ${warning}`),
  );
}

/** A trust policy with a statement that cannot be evaluated is refused. */
export function readTrustPolicyFile(file: string): string {
  return readChecked(file, (text) => {
    parseTrustPolicy(text);
    return [];
  }).text;
}

/** A stored policy on one line, as the value of an option. A string of JSON contains no raw line break. */
export function policyWord(policy: string): string {
  return policy.trim().replaceAll(/[\r\n\t]\s*/g, ' ');
}

/** `given` is a file or the policy itself. `check` returns the warnings, or throws PolicyProblem. */
function readChecked(given: string, check: (text: string, source: string) => readonly string[]): PolicyFile {
  const isText = given.startsWith('{') && !existsSync(given);
  const source = isText ? 'the policy' : given;
  const text = isText ? given : readTextFile(given, 'policy', BUCKET_POLICY_BYTES_MAX);
  requireJson(source, text);
  try {
    checkNewPolicyText(text);
    return { text, warnings: check(text, source) };
  } catch (error) {
    throw error instanceof PolicyProblem ? misuse(`${source}: ${error.message}`, error) : error;
  }
}

function requireJson(file: string, text: string): void {
  try {
    JSON.parse(text);
  } catch (error) {
    const comma = [...text.matchAll(STRING_OR_TRAILING_COMMA)].find(([match]) => match === ',');
    if (comma !== undefined)
      throw misuse(`${placeOf(file, text, comma.index)}: JSON allows no trailing comma. Remove it.`, error);
    // V8 gives either a position or an excerpt, which may span lines.
    const [, problem = '', position] =
      /^(.*?)(?: in JSON at position (\d+).*)?$/s.exec(messageOf(error)) ?? [];
    const place = position === undefined ? file : placeOf(file, text, Number(position));
    throw misuse(`${place}: the policy is not valid JSON: ${problem.replaceAll(/\s+/g, ' ')}.`, error);
  }
}

/** `policy.json:3:17` */
function placeOf(file: string, text: string, index: number): string {
  const lines = text.slice(0, index).split('\n');
  return `${file}:${lines.length}:${(lines.at(-1)?.length ?? 0) + 1}`;
}

function warningsOf(text: string): readonly string[] {
  return parseNewIdentityPolicy(text).statements.flatMap(({ unsupported, conditions, effect }, index) => {
    if (!unsupported) return [];
    const condition = conditions.find((one) => one.unsupported);
    const cause = condition ? problemOf(condition) : 'has an unknown or malformed element';
    const result = effect === 'Allow' ? 'allows nothing' : 'denies as if that part always matched';
    return `statement ${index + 1} ${cause}, so it ${result}.`;
  });
}

/** `key show` and `role show` indent the policy of a scope, and a node does not recognize that text. */
function copiedPatternWarnings(text: string): readonly string[] {
  const copied = scopeOf(text) === undefined ? scopeOf(JSON.stringify(JSON.parse(text))) : undefined;
  return (copied?.buckets ?? [])
    .filter((bucket) => /\?|\*[^*]/.test(bucket))
    .map(
      (bucket) =>
        `in a policy, ${bucket} also matches folders of other buckets. Use --bucket to match bucket names only.`,
    );
}

function problemOf({ key, operator }: Condition): string {
  if (parseOperator(operator) === undefined) return `has the unknown condition operator "${operator}"`;
  const rule = ruleOfKey(key);
  if (rule === undefined) return `has the unknown condition key "${key}"`;
  if (!rule.supported) return `has the condition key "${key}", which Predastore does not support`;
  return `compares "${key}" with a value that ${operator} cannot use`;
}
