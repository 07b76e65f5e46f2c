// Finds the parts of a policy's text that would not have the effect that they show.
//
// A new policy with such a part is refused. A stored one still loads, because its Deny statements would
// otherwise be lost, and `predastore doctor` reports it.

import { repeatedNameIn } from '../../base/core/json-names.ts';
import { isNestedTooDeeply } from '../../contracts/document-limits.ts';
import { anyFields, isObject, parsed } from '../../contracts/stored-fields.ts';
import { invalidDateIn } from './condition.ts';
import { lenientConditions, PolicyProblem } from './document.ts';

/** A sentence about the first such part. Other faults are left to the parser of the policy. */
export function policyTextProblem(text: string): string | undefined {
  if (isNestedTooDeeply(text)) return 'The policy is nested too deeply.';
  const name = repeatedNameIn(text);
  if (name !== undefined) return `The policy has the name ${name} twice in one object. Merge the two.`;
  const [date] = [parsed(anyFields, text)?.['Statement']]
    .flat()
    .flatMap((statement) => (isObject(statement) ? (lenientConditions(statement['Condition']) ?? []) : []))
    .flatMap((condition) => invalidDateIn(condition) ?? []);
  if (date === undefined) return undefined;
  return `The policy has the invalid date ${JSON.stringify(date.slice(0, 100))}. Write it like 2030-01-31T00:00:00Z.`;
}

/** Throws PolicyProblem. */
export function checkNewPolicyText(text: string): void {
  const problem = policyTextProblem(text);
  if (problem !== undefined) throw new PolicyProblem(problem);
}
