/** Sets the slowdown that the node predicts beside streaming neighbours against the measured one. */
import { formatEstimate } from '../../../cli/demo/neighbours/estimates.ts';
import type { Victim } from '../../../cli/demo/neighbours/tenants.ts';
import type { Row } from './report.ts';

/** Returns null if the benchmark could not tell, or the build is too old. */
export async function readSensitivity({ client, taskId }: Victim): Promise<number | null> {
  const explained = await client.text('/predictor/explain', { query: { task_id: taskId, input_size: 0 } });
  return JSON.parse(explained).interference?.sensitivity?.value ?? null;
}

/** Sensitivity excludes waits for a CPU, so its counterpart is the time inside the handler with CPU weights alone. */
export function formatPrediction(sensitivity: number | null, rows: readonly Row[]): string {
  const row = rows.find((each) => each.beside === 'calls' && each.case === 'weights');
  const measured = row === undefined ? '' : `, measured ${formatEstimate(row.handlerMedian)}`;
  return `  slowdown beside streaming calls with CPU weights: predicted ${sensitivity?.toFixed(2) ?? 'unknown'}${measured}`;
}
