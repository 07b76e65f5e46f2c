// Checks that every statement of a role's policy or a session policy can be enforced as it is written.
// Otherwise an Allow would be ignored, and a Deny would apply to more than it names.

import { isNestedTooDeeply } from '../../contracts/document-limits.ts';
import { openDocument, parseIdentityPolicy, PolicyProblem, strictEffect } from './document.ts';

/** Returns the version and the statements of the document. Throws PolicyProblem. */
export function openEnforceable(text: string): ReturnType<typeof openDocument> {
  if (isNestedTooDeeply(text)) throw new PolicyProblem('The policy is nested too deeply.');
  const document = openDocument(text);
  for (const statement of document.statements) strictEffect(statement);
  const index = parseIdentityPolicy(text).statements.findIndex(({ unsupported }) => unsupported);
  if (index < 0) return document;
  throw new PolicyProblem(
    `Statement ${index + 1} lacks an Action or a Resource, or has an unsupported element, condition or variable.`,
  );
}
