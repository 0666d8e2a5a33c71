/** A task's environment variables in REST: `{"NAME": "value"}`. */
import { isValid } from '../../../../protocols/schema/check.ts';
import { VARIABLE_RULE } from '../../../../protocols/schema/secret.ts';
import { MAX_VARIABLES_BYTES, type Variable, Variables } from '../../../../protocols/schema/task.ts';
import { orNull } from '../../../base/lib/or-null.ts';
import { ApiError } from '../../../calls/http/errors.ts';
import { textMap } from './fields.ts';

export const VariablesField = textMap({
  description: `Environment variables of each run, visible to anyone who can read the task. A name has ${VARIABLE_RULE}. Limit: ${MAX_VARIABLES_BYTES / 1024} KiB in total.`,
  examples: [{ TZ: 'Europe/Berlin' }],
});

export const presentVariables = (variables: readonly Variable[] = []): Readonly<Record<string, string>> =>
  Object.fromEntries(variables.map(({ name, value }) => [name, value]));

/** Parses the JSON text of the form field. */
export function parseVariables(text: string): readonly Variable[] {
  const variables: unknown = readObject(text)?.map(([name, value]) => ({ name, value }));
  if (isValid(Variables, variables) && Buffer.byteLength(text) <= MAX_VARIABLES_BYTES)
    return variables.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  throw new ApiError(
    'BAD_REQUEST',
    `the form field "environment" must be a JSON object with string values, of at most ${MAX_VARIABLES_BYTES} bytes; a name has ${VARIABLE_RULE}`,
  );
}

function readObject(text: string): [string, unknown][] | undefined {
  const value: unknown = orNull(() => JSON.parse(text.trim()));
  return typeof value === 'object' && value !== null && !Array.isArray(value)
    ? Object.entries(value)
    : undefined;
}
