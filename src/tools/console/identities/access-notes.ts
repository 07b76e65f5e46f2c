// Confirms a change that may have ended or narrowed access, and says what stops with it and what does not.

import type { ReplyOf } from '../../../contracts/operations.ts';
import { attempt, note, openResult } from '../dialog.ts';
import { h, type Child } from '../dom.ts';
import { nameText } from '../format.ts';
import type { Session } from '../session.ts';
import { stoppedSchedulesText } from './stopped-schedules.ts';

type Revocation = Pick<ReplyOf<'AdminRevokeKey'>, 'also_revoked' | 'keys_to_review' | 'roles_to_review'>;

export function noteAccessChange(session: Session, text: string): void {
  note(text);
  warnOfSchedules(session);
}

/** Repeats the lists in the store's reply, as the command line does. `ids` are the keys that were named. */
export function reportRevocation(
  session: Session,
  text: string,
  ids: readonly string[],
  reply: Revocation,
): void {
  const lists = [
    listOf(
      'These keys keep working, because it created them as an administrator. After a leak, revoke them too, and check the Keys tab for more:',
      reply.keys_to_review,
      'caution',
    ),
    listOf(
      'These roles keep working. After a leak, check whom they trust:',
      reply.roles_to_review,
      'caution',
    ),
    listOf('These keys were revoked with it:', reply.also_revoked),
  ];
  if (lists.every((list) => list === undefined)) note(text);
  else openResult(text, lists);
  if (![...ids, ...(reply.also_revoked ?? [])].includes(session.keys.accessKeyId)) warnOfSchedules(session);
}

/** A sentence for a question about these keys, if the page itself uses one. */
export function signOutWarning({ keys }: Session, ids: readonly string[]): string {
  return ids.includes(keys.accessKeyId)
    ? '\n\nYou are signed in with this key, so you will be signed out.'
    : '';
}

function listOf(about: string, names: readonly string[] = [], tone?: string): Child {
  if (names.length === 0) return undefined;
  const items = names.map((name) => h('li', {}, h('code', {}, nameText(name))));
  return [h('p', { class: tone }, about), h('ul', { 'aria-label': about }, items)];
}

function warnOfSchedules(session: Session): void {
  attempt(async () => {
    const warning = await stoppedSchedulesText(session);
    if (warning !== undefined) note(warning, 'bad');
  });
}
