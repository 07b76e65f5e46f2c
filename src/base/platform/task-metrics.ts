// Publishes the tasks of a node as metrics. They are computed for each scrape, so a step costs nothing more.

import type { Clock } from './clock.ts';
import type { Metrics } from './metrics.ts';
import { taskTotalsOf } from './task.ts';

/** The label `task` is the task's name with underscores. Tasks of one name share their series. */
export function publishTaskMetrics(clock: Clock, metrics: Metrics): void {
  const runs = metrics.counter('predastore_task_runs_total', 'Steps of each background task', ['task']);
  const failures = metrics.counter('predastore_task_failures_total', 'Failures of each background task', [
    'task',
  ]);
  metrics.beforeRender?.(() => {
    runs.clear();
    failures.clear();
    for (const [name, totals] of taskTotalsOf(clock)) {
      const labels = { task: name.toLowerCase().replace(/\W+/g, '_') };
      runs.add(totals.runs, labels);
      failures.add(totals.failures, labels);
    }
    return Promise.resolve();
  });
}
