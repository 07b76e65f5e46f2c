// Roles in real metadata, and sessions of them, for tests that do not go through STS.

import { randomUUID } from 'node:crypto';

export const allow = (Action, Resource = '*', more = {}) => ({ Effect: 'Allow', Action, Resource, ...more });
export const deny = (Action, Resource = '*', more = {}) => ({ Effect: 'Deny', Action, Resource, ...more });
export const policyOf = (...statements) => JSON.stringify({ Version: '2012-10-17', Statement: statements });

/** Creates the role, or replaces it with one that has another id. */
export async function putRole(plane, account, policy, name = `role-${randomUUID()}`) {
  const fixed = { v: 1, description: '', created: '', trustPolicy: '{}', trustedIds: {}, generation: 0 };
  const record = { ...fixed, id: randomUUID(), account, name, policy, maxSessionSeconds: 3600 };
  await plane.roles.change(account, name, () => record);
  return record;
}

export const changeRole = (plane, { account, name }, changes) =>
  plane.roles.change(account, name, (before) => changes && { ...before, ...changes });

/** The credential of a new session. `more` has further fields of `AssumedRole`. */
export async function assume(sessions, { account, name, id, generation }, more = {}) {
  const role = { name, id, generation, sessionName: 'ann', ...more };
  return (await sessions.issueSession({ account, durationSeconds: 900, role })).credential;
}
