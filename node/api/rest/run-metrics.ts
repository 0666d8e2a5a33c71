/**
 * Counters and histograms of runs. Only the master counts, so the sum over all nodes includes each run once. A former
 * master keeps its values, because counters must not decrease.
 */
import type { Registry } from 'prom-client';
import { RunSpec, TERMINAL_STATES } from '../../../protocols/schema/run.ts';
import type { Cancel } from '../../base/lib/ports.ts';
import { progressOf } from '../service/events/run-progress.ts';
import type { ApiServices } from '../service/services.ts';
import { metricFactory } from './metric-factory.ts';

const PURPOSES = RunSpec.properties.purpose.enum;
const ATTEMPTS = ['first', 'second'] as const;
const COUNTED = 'Recorded by the current master; sum over all nodes.';

/** Returns a function that stops counting. */
export function countRuns(registers: Registry[], { stateStore, master }: ApiServices): Cancel {
  const { counter, histogram } = metricFactory(registers, COUNTED);
  const ended = counter('runs_ended_total', 'Finished runs, by final state.', ['purpose', 'state']);
  const attempts = counter('run_attempts_total', 'Run attempts placed on a node, including retries.', [
    'purpose',
  ]);
  const duration = histogram(
    'run_duration_seconds',
    'Wall time of the program, whatever its outcome.',
    ['purpose'],
    [0.01, 0.1, 0.5, 2, 10, 60, 300, 1800, 7200],
  );
  const wait = histogram(
    'run_wait_seconds',
    'Time from accepting a run to its first placement, excluding runs with dependencies.',
    ['purpose'],
    [0.01, 0.1, 1, 5, 30, 120, 600, 3600, 21_600],
  );
  const races = counter(
    'races_ended_total',
    'Finished runs that had a speculative attempt, by which attempt finished the run. Frequent wins of the second attempt suggest a slow node.',
    ['attempt'],
  );
  for (const attempt of ATTEMPTS) races.inc({ attempt }, 0);
  // Start each series at zero, because Prometheus would otherwise miss the first increment in a rate.
  for (const purpose of PURPOSES) {
    for (const state of TERMINAL_STATES) ended.inc({ purpose, state }, 0);
    attempts.inc({ purpose }, 0);
    for (const each of [duration, wait]) each.zero({ purpose });
  }
  return stateStore.onApplied((command, result) => {
    const progress = master.current && progressOf(command, result, stateStore);
    if (!progress) return;
    const { purpose } = progress;
    if (progress.type === 'placed') {
      attempts.inc({ purpose });
      if (progress.waitSeconds !== null) wait.observe({ purpose }, progress.waitSeconds);
    } else {
      ended.inc({ purpose, state: progress.state });
      if (progress.seconds !== null) duration.observe({ purpose }, progress.seconds);
      if (progress.wonBy !== null) races.inc({ attempt: progress.wonBy });
    }
  });
}
