/** Compares run options for idempotency, by their declarations. */
import { createHash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import type { Comparable } from '../../../protocols/schema/option-kinds.ts';
import type { RunSpec } from '../../../protocols/schema/run.ts';
import { RUN_OPTION_KEYS, RUN_OPTIONS, type RunOptions } from '../../../protocols/schema/run-options.ts';

const restName = (key: keyof RunOptions): string => Object.keys(RUN_OPTIONS[key].request)[0] ?? key;

const digestOf = (ids: readonly string[]): string =>
  createHash('sha256').update(JSON.stringify(ids)).digest('hex');

export const afterDigestOf = ({ after }: RunOptions): Pick<RunSpec, 'afterDigest'> =>
  after?.others ? { afterDigest: digestOf(after.others) } : {};

/**
 * Restores the list of parent run ids, which a finished run no longer stores, if the repeated request has the same
 * ids. If the run has no digest of the ids, any ids match.
 */
function restoreAfter(spec: RunSpec, others: readonly string[] | undefined): RunOptions {
  if (spec.after?.others?.length !== 0 || others === undefined) return spec;
  const isSame = spec.afterDigest === undefined || spec.afterDigest === digestOf(others);
  return isSame ? { ...spec, after: { ...spec.after, others } } : spec;
}

/** For each REST field, whether a repeated request has the same option as the existing run. */
export function comparedOptions(spec: RunSpec, request: RunOptions): Readonly<Record<string, boolean>> {
  const stored = restoreAfter(spec, request.after?.others);
  const results = RUN_OPTION_KEYS.map((key) => {
    const option: Comparable = RUN_OPTIONS[key];
    return (
      option.compare?.(stored[key], request[key]) ?? {
        [restName(key)]: isDeepStrictEqual(stored[key], request[key]),
      }
    );
  });
  return Object.assign({}, ...results);
}
