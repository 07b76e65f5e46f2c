// A scheduler for tests that are about something else.

import { systemClock, type Clock } from '../../src/base/platform/clock.ts';
import { Scheduler } from '../../src/base/scheduler/scheduler.ts';

export function unlimitedScheduler(clock: Clock = systemClock): Scheduler {
  return new Scheduler({ clock, bytesPerSecond: () => Infinity });
}
