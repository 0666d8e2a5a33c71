/** Serializes the body of a request that includes function parameters. */
import type {
  ArrayRequest,
  BenchmarkRequest,
  RunRequest,
  ScheduleRequest,
  Submission,
} from '../client/index.ts';

/** Serializes the request, embedding the parameters verbatim so that the program receives them as written. */
export function writeSubmission(
  submission: Submission | ArrayRequest | RunRequest | BenchmarkRequest | ScheduleRequest,
  parameters: string | undefined,
): string {
  const text = JSON.stringify(submission);
  return parameters === undefined ? text : `${text.slice(0, -1)},"parameters":${parameters}}`;
}
