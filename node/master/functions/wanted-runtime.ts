/** Finds the interpreter that a failed installation asked for. Pure. */
import { describeCandidates } from '../../../protocols/schema/candidates.ts';
import type { ApiFailure } from '../../../protocols/schema/outcome.ts';

/** The words of uv, and of pip for one package and for all versions that it has left out. */
const NEWER_PYTHON =
  /(?:does not satisfy\s[\s|]*Python|requires a different Python: [\d.]+ not in '|Requires-Python )>= ?(3\.\d{1,2})\b/;

/** Ends a failure with the flag that selects that interpreter, if its log names one. */
export function withWantedRuntime(failure: ApiFailure): ApiFailure {
  const [, version] = NEWER_PYTHON.exec(failure.message) ?? [];
  if (version === undefined) return failure;
  const candidates = [
    { flags: `--runtime python${version}`, source: 'the Python version that a dependency needs' },
  ];
  return { ...failure, message: failure.message + describeCandidates(candidates), candidates };
}
