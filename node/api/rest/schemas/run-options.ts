/** Run options as REST fields, derived from their declarations. */
import Type, { type Static, type TObject, type TProperties } from 'typebox';
import {
  RECURRING_OPTIONS,
  RecurringOptions,
  RUN_OPTION_KEYS,
  RUN_OPTIONS,
  type RunOptions,
} from '../../../../protocols/schema/run-options.ts';
import { ApiError } from '../../../calls/http/errors.ts';
import { jsonOf } from '../json.ts';

type Side = 'request' | 'response';
type Merged<Union> = (Union extends unknown ? (each: Union) => void : never) extends (all: infer All) => void
  ? { [Key in keyof All]: All[Key] }
  : never;

const fieldsOf = <Table extends Record<string, Record<Side, TProperties>>, S extends Side>(
  table: Table,
  side: S,
): Merged<Table[keyof Table][S]> => Object.assign({}, ...Object.values(table).map((option) => option[side]));

export const runOptionFields = fieldsOf(RUN_OPTIONS, 'request');
export const shownOptionFields = fieldsOf(RUN_OPTIONS, 'response');
export const recurringOptionFields = fieldsOf(RECURRING_OPTIONS, 'request');
export const RecurringOptionsJson = Type.Optional({
  ...jsonOf(RecurringOptions),
  description: 'The options of each created run. Absent if none are set.',
});

type Body = Static<TObject<typeof runOptionFields>>;

function parse(table: typeof RECURRING_OPTIONS, body: Body, nowMs: number): RunOptions {
  const options: Record<string, unknown> = {};
  for (const [key, option] of Object.entries(table)) {
    const parsed = option.parse(body, nowMs);
    if (!parsed.ok) throw new ApiError('BAD_REQUEST', parsed.error);
    if (parsed.value !== undefined) options[key] = parsed.value;
  }
  return options;
}

/** @throws ApiError for values that the schema cannot reject */
export const toRunOptions = (body: Body, nowMs: number): RunOptions => parse(RUN_OPTIONS, body, nowMs);

/** Parses the run options of a schedule or trigger. None of these options depends on the current time. */
export function toRecurringOptions(body: Body): { readonly options?: RunOptions } {
  const options = parse(RECURRING_OPTIONS, body, 0);
  return Object.keys(options).length === 0 ? {} : { options };
}

/** Each option presents the value that is stored under its own key. */
const PRESENTERS: Record<keyof RunOptions, { present(value: unknown): object }> = RUN_OPTIONS;

export const presentRunOptions = (options: RunOptions): Static<TObject<typeof shownOptionFields>> =>
  Object.assign({}, ...RUN_OPTION_KEYS.map((key) => PRESENTERS[key].present(options[key])));
