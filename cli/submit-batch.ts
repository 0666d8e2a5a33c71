/** Writes the body of a request that carries parameters. */
import type {
  ArrayRequest,
  BenchmarkRequest,
  RunRequest,
  ScheduleRequest,
  Submission,
} from '../client/index.ts';

/** As JSON, with the parameters as they were written: programs get them so. */
export function writeSubmission(
  submission: Submission | ArrayRequest | RunRequest | BenchmarkRequest | ScheduleRequest,
  parameters: string | undefined,
): string {
  const text = JSON.stringify(submission);
  return parameters === undefined ? text : `${text.slice(0, -1)},"parameters":${parameters}}`;
}
