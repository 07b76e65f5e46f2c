// Confirms a change that may have ended or narrowed access, and warns of what stops with it.

import { attempt, note } from '../dialog.ts';
import type { Session } from '../session.ts';
import { stoppedSchedulesText } from './stopped-schedules.ts';

export function noteAccessChange(session: Session, text: string): void {
  note(text);
  attempt(async () => {
    const warning = await stoppedSchedulesText(session);
    if (warning !== undefined) note(warning, 'bad');
  });
}
