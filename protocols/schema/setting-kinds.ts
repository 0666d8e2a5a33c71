/** The interface for declaring a function setting, and helpers that declare the common kinds of setting. */
import Type, { type TSchema } from 'typebox';
import { nullable, type Value } from './fields.ts';
import type { Outcome } from './outcome.ts';

/**
 * How the command line reads a flag. `texts`, `paths` and `variables` are repeatable; `switch` also has `--no-NAME`.
 */
export type FlagKind =
  | 'text'
  | 'texts'
  | 'path'
  | 'paths'
  | 'choice'
  | 'switch'
  | 'integer'
  | 'number'
  | 'factor'
  | 'size'
  | 'duration'
  | 'variables'
  | 'json';

export interface SettingFlag<T = unknown> {
  /** The flag as the help shows it, such as `--time-limit <time>`. */
  readonly usage: string;
  readonly help: string;
  /** The help of `--no-NAME`, for a switch. */
  readonly helpOff?: string;
  /** How the flag is parsed. A custom parser function receives the values of all occurrences of the flag. */
  readonly kind: FlagKind | ((texts: readonly string[]) => Outcome<T, string>);
}

export interface FunctionSetting<
  Key extends string = string,
  Written extends TSchema = TSchema,
  Stored extends TSchema = TSchema,
> {
  /** The value as users write and read it. */
  readonly schema: Written;
  /** The key and schema under which the log stores the value. Neither may change after a release. */
  readonly stored: { readonly key: Key; readonly schema: Stored };
  store(value: Value<Written>): Value<Stored>;
  present(value: Value<Stored>): Value<Written>;
  readonly flag: SettingFlag<Value<Written>>;
  /** The setting's label in `task show`. Absent if the setting is displayed elsewhere. */
  readonly label?: string;
  /** Formats the value for display. By default, the format depends on the flag's kind. */
  show?(value: Value<Written>): string;
  /** The setting applies only to handlers, and is refused for a plain program. */
  readonly needsHandler?: true;
  /** `task upload` also accepts this setting. */
  readonly uploads?: true;
  /** The setting can change what the code computes, so cache profiles are not reused after the setting changes. */
  readonly changesProgram?: true;
}

/** Returns the setting's flag without its argument, such as `--time-limit`. */
export const flagNameOf = ({ flag }: FunctionSetting): string => flag.usage.replace(/ .*/, '');

type Details<Written extends TSchema> = Omit<
  FunctionSetting<string, Written>,
  'schema' | 'stored' | 'store' | 'present'
>;

/** A setting that is stored as it is written, under `key`. */
export const setting = <const Key extends string, S extends TSchema, const D extends Details<S>>(
  key: Key,
  schema: S,
  details: D & Details<S>,
): FunctionSetting<Key, S, S> & Pick<D, 'uploads' & keyof D> => ({
  ...details,
  schema,
  stored: { key, schema },
  store: (value) => value,
  present: (value) => value,
});

interface Range {
  readonly allowsZero: boolean;
  readonly maxMs: number;
  readonly description: string;
}

/** A duration that is written in seconds and stored in whole milliseconds. */
export function secondsSetting<const Key extends string, const D extends Details<Type.TNumber>>(
  key: Key,
  { allowsZero, maxMs, description }: Range,
  details: D,
): FunctionSetting<Key, Type.TNumber, Type.TInteger> & Pick<D, 'uploads' & keyof D> {
  const maximum = maxMs / 1000;
  return {
    ...details,
    schema: Type.Number({
      ...(allowsZero ? { minimum: 0 } : { exclusiveMinimum: 0 }),
      maximum,
      description,
      'x-expected': `a number of seconds ${allowsZero ? 'from 0 to' : 'above 0 and at most'} ${maximum}`,
    }),
    stored: { key, schema: Type.Integer({ minimum: allowsZero ? 0 : 1, maximum: maxMs }) },
    // Round before `ceil`: in floating point, 2.007 * 1000 is slightly above 2007, and a stored value must stay the
    // same when it is presented and stored again.
    store: (seconds) => Math.ceil(Number((seconds * 1000).toPrecision(15))),
    present: (ms) => ms / 1000,
  };
}

export type SettingTable = Readonly<Record<string, FunctionSetting>>;
export type WrittenFields<T extends SettingTable> = {
  -readonly [K in keyof T]: Type.TOptional<T[K]['schema']>;
};
type StoredFields<T extends SettingTable> = {
  -readonly [K in keyof T as T[K]['stored']['key']]: Type.TOptional<T[K]['stored']['schema']>;
};

export const writtenFields = <T extends SettingTable>(table: T) =>
  Object.fromEntries(
    Object.entries(table).map(([key, { schema }]) => [key, Type.Optional(schema)]),
  ) as WrittenFields<T>;

export const removableFields = <T extends SettingTable>(table: T) =>
  Object.fromEntries(
    Object.entries(table).map(([key, { schema }]) => [key, Type.Optional(nullable(schema))]),
  ) as { -readonly [K in keyof T]: Type.TOptional<Type.TUnion<[T[K]['schema'], Type.TNull]>> };

export const storedFields = <T extends SettingTable>(table: T) =>
  Object.fromEntries(
    Object.values(table).map(({ stored }) => [stored.key, Type.Optional(stored.schema)]),
  ) as StoredFields<T>;

type WrittenValues<T extends SettingTable> = { readonly [K in keyof T]?: Value<T[K]['schema']> };
type StoredValues<T extends SettingTable> = {
  readonly [K in keyof T as T[K]['stored']['key']]?: Value<T[K]['stored']['schema']>;
};

/** Converts the settings that `table` declares to their stored form. Other keys of `written` are ignored. */
export const storeAll = <T extends SettingTable>(table: T, written: WrittenValues<T>) =>
  Object.fromEntries(
    Object.entries(table).flatMap(([key, each]) =>
      written[key] === undefined ? [] : [[each.stored.key, each.store(written[key])]],
    ),
  ) as StoredValues<T>;

/** The inverse of `storeAll`. */
export const presentAll = <T extends SettingTable>(table: T, stored: StoredValues<T>) =>
  Object.fromEntries(
    Object.entries(table).flatMap(([key, each]) => {
      const value = (stored as Readonly<Record<string, unknown>>)[each.stored.key];
      return value === undefined ? [] : [[key, each.present(value)]];
    }),
  ) as WrittenValues<T>;
