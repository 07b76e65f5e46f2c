// Makes a statement of Spinifex's safe under both meanings of the wildcard `?`. It matches one character at
// AWS, and one byte of UTF-8 in the Go Predastore. The author of a policy may have relied on either.
//
// Invariant: an Allow applies only if it does under both readings, and a Deny if it does under either.

import { compileCondition, type Condition } from './condition.ts';
import { Pattern, type RequestValues } from './pattern.ts';
import type { Statement, TextMatcher } from './statement.ts';

const HAS_WILDCARDS = /Like|Arn/;

/** `variables` says whether the policy's version supports variables. */
export function withBothReadings(statement: Statement, variables: boolean): Statement {
  const isDeny = statement.effect === 'Deny';
  const { inverted } = statement.resources;
  const entries = statement.resources.entries.flatMap((entry) => {
    if (!(entry instanceof Pattern) || !entry.text.includes('?')) return entry;
    const ofBytes = byteMatcher(entry.text, variables);
    return isDeny === inverted ? intersection(entry, ofBytes) : [entry, ofBytes];
  });
  const conditions = statement.conditions.map((condition): Condition => {
    const { operator, key, wanted } = condition;
    if (!HAS_WILDCARDS.test(operator) || !wanted.some((text) => text.includes('?'))) return condition;
    const ofBytes = compileCondition(
      { operator, key, wanted: wanted.map(byteTextOf) },
      variables,
      () => true,
    );
    const holds = (values: RequestValues): boolean => {
      const readings = [condition.holds(values), ofBytes.holds(byteValues(values))];
      return isDeny ? readings.includes(true) : !readings.includes(false);
    };
    return { ...condition, holds };
  });
  return { ...statement, resources: { inverted, entries }, conditions };
}

/** One character for each byte of the text in UTF-8. */
function byteTextOf(text: string): string {
  return Buffer.from(text).toString('latin1');
}

function byteValues(values: RequestValues): RequestValues {
  return (key) => {
    const value = values(key);
    return typeof value === 'string' ? byteTextOf(value) : value?.map(byteTextOf);
  };
}

function byteMatcher(text: string, variables: boolean): TextMatcher {
  const pattern = new Pattern(byteTextOf(text), { wildcards: true, variables });
  return {
    variables: pattern.variables,
    matches: (subject, values) => pattern.matches(byteTextOf(subject), byteValues(values)),
    isKnown: (values) => pattern.isKnown(values),
    couldBegin: (beginning) => pattern.couldBegin(byteTextOf(beginning)),
    matchesAllBeginning: (beginning, values) =>
      pattern.matchesAllBeginning(byteTextOf(beginning), byteValues(values)),
  };
}

function intersection(one: Pattern, other: TextMatcher): TextMatcher {
  return {
    variables: one.variables,
    matches: (subject, values) => one.matches(subject, values) && other.matches(subject, values),
    isKnown: (values) => one.isKnown(values),
    couldBegin: (beginning) => one.couldBegin(beginning) && other.couldBegin(beginning),
    matchesAllBeginning: (beginning, values) =>
      one.matchesAllBeginning(beginning, values) && other.matchesAllBeginning(beginning, values),
  };
}
