/** Sets the slowdown that the node predicts beside streaming neighbours against the measured one. */
import { formatEstimate } from '../../../cli/demo/neighbours/estimates.ts';
import type { Victim } from '../../../cli/demo/neighbours/tenants.ts';
import type { Row } from './report.ts';

export async function benchmark({ client, task, pace }: Victim, rounds: number): Promise<void> {
  const { task_id, command } = task;
  await client.post('/controller/task/benchmark', {
    body: {
      task_id,
      command: command ?? '',
      parameters: { steps: pace.steps },
      profiler: 'wallclock',
      rounds,
    },
  });
}

/** Sensitivity excludes waits for a CPU, so its counterpart is the time inside the handler with CPU weights alone. */
export function formatPrediction(sensitivity: number | null, rows: readonly Row[]): string {
  const row = rows.find((each) => each.beside === 'calls' && each.case === 'weights');
  const measured = row === undefined ? '' : `, measured ${formatEstimate(row.handlerMedian)}`;
  return `  slowdown beside streaming calls with CPU weights: predicted ${sensitivity?.toFixed(2) ?? 'unknown'}${measured}`;
}
