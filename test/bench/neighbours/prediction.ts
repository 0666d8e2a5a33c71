/** Sets the slowdown that the node predicts beside streaming neighbours against the measured one. */
import { formatEstimate } from '../../../cli/demo/neighbours/estimates.ts';
import type { Victim } from '../../../cli/demo/neighbours/tenants.ts';
import type { Row } from './report.ts';

interface Prediction {
  /** Null if the benchmark could not tell, or the build is too old. */
  readonly sensitivity: number | null;
  /** The benchmark's own measurement, for the JSON output. */
  readonly trials: unknown;
}

export async function readPrediction({ client, taskId }: Victim): Promise<Prediction> {
  const task = { task_id: taskId };
  const explained = JSON.parse(
    await client.text('/predictor/explain', { query: { ...task, input_size: 0 } }),
  );
  const { profiles } = JSON.parse(await client.text('/tasks/{task_id}', { path: task }));
  return {
    sensitivity: explained.interference?.sensitivity?.value ?? null,
    trials: profiles[0]?.interference ?? null,
  };
}

/** Sensitivity excludes waits for a CPU, so its counterpart is the time inside the handler with CPU weights alone. */
export function formatPrediction({ sensitivity }: Prediction, rows: readonly Row[]): string {
  const row = rows.find((each) => each.beside === 'calls' && each.case === 'weights');
  const measured = row === undefined ? '' : `, measured ${formatEstimate(row.handlerMedian)}`;
  return `  slowdown beside streaming calls with CPU weights: predicted ${sensitivity?.toFixed(2) ?? 'unknown'}${measured}`;
}
