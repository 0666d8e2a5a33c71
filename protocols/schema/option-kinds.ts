/** The interface for declaring a run option, and helpers that declare the common kinds of option. */
import Type, { type Static, type TObject, type TProperties, type TSchema } from 'typebox';
import { MAX_LABELS, moment, NodeLabel, NodeLabels, nullable, type Value } from './fields.ts';
import { fail, type Outcome, succeed } from './outcome.ts';

export interface Option<S extends TSchema, Request extends TProperties, Response extends TProperties> {
  /** The schema of the value in the log. An option at its default value is omitted from the log. */
  readonly stored: S;
  /** The option's fields in a REST request. Errors refer to the option by the name of the first field. */
  readonly request: Request;
  parse(body: Static<TObject<Request>>, nowMs: number): Outcome<Value<S> | undefined, string>;
  /** The option's fields in the REST view of a run. */
  readonly response: Response;
  present(value: Value<S> | undefined): Static<TObject<Response>>;
  /** Whether a repeated request agrees with the stored run, by REST field. Default: deep equality. */
  compare?(stored: Value<S> | undefined, requested: Value<S> | undefined): Readonly<Record<string, boolean>>;
}

export type Comparable = Pick<Option<TSchema, TProperties, TProperties>, 'compare'>;

export const option = <S extends TSchema, Request extends TProperties, Response extends TProperties>(
  declaration: Option<S, Request, Response>,
): Option<S, Request, Response> => declaration;

/** Declares that an option does not appear in the REST view of a run. */
export const NOT_SHOWN = { response: {}, present: () => ({}) };

interface Field<Name extends string> {
  /** The REST name. */
  readonly name: Name;
  readonly description: string;
}

/** Declares a run option that has one REST field. */
function single<Name extends string, S extends TSchema, In extends TSchema, Out extends TSchema>(
  { name, description }: Field<Name>,
  schemas: { readonly stored: S; readonly request: In; readonly response: Out },
  parse: (given: Static<In>, nowMs: number) => Outcome<Value<S> | undefined, string>,
  present: (value: Value<S> | undefined) => Static<Out>,
): Option<S, Record<Name, Type.TOptional<In>>, Record<Name, Out>> {
  return {
    stored: schemas.stored,
    request: { [name]: Type.Optional<TSchema>({ ...schemas.request, description }) } as Record<
      Name,
      Type.TOptional<In>
    >,
    parse(body, nowMs) {
      const given = (body as Partial<Record<Name, Static<In>>>)[name];
      return given === undefined ? succeed(undefined) : parse(given, nowMs);
    },
    response: { [name]: { ...schemas.response, description } } as Record<Name, Out & { description: string }>,
    present: (value) => ({ [name]: present(value) }) as Static<TObject<Record<Name, Out>>>,
  };
}

export const booleanField = (description: string) =>
  Type.Boolean({ description, 'x-expected': 'true or false' });

/** Declares a boolean option whose default is false. */
export const flagOption = <Name extends string>(field: Field<Name>) =>
  single(
    field,
    { stored: Type.Literal(true), request: booleanField(field.description), response: Type.Boolean() },
    (given) => succeed(given || undefined),
    (value) => value ?? false,
  );

/** Declares an integer option whose default is 0. */
export function integerOption<Name extends string>(field: Field<Name>, minimum: number, maximum: number) {
  const schema = Type.Integer({
    minimum,
    maximum,
    'x-expected': `a whole number from ${minimum} to ${maximum}`,
  });
  return single(
    field,
    { stored: schema, request: schema, response: schema },
    (given) => succeed(given || undefined),
    (value) => value ?? 0,
  );
}

export const labelsOption = <Name extends string>(field: Field<Name>) =>
  single(
    field,
    {
      stored: NodeLabels,
      request: Type.Array(NodeLabel, { minItems: 1, maxItems: MAX_LABELS }),
      response: Type.Array(Type.String()),
    },
    (given) => succeed(given),
    (value) => [...(value ?? [])],
  );

/** The format of the timestamps that a client may send. */
export const TIMESTAMP_PATTERN =
  '^\\d{4}-\\d{2}-\\d{2}T\\d{2}:\\d{2}(:\\d{2}(\\.\\d{1,9})?)?(Z|[+-]\\d{2}:\\d{2})$';
export const Timestamp = Type.String({ format: 'date-time', examples: ['2025-01-31T12:00:00.000Z'] });

const Deadline = Type.Union(
  [Type.Number({ exclusiveMinimum: 0, maximum: 31_536_000 }), { ...Timestamp, pattern: TIMESTAMP_PATTERN }],
  { 'x-expected': 'a number of seconds from now, or a time such as 2025-01-31T12:00:00Z' },
);

export const deadlineOption = <Name extends string>(field: Field<Name>) => ({
  ...single(
    field,
    { stored: moment(), request: Deadline, response: nullable(Timestamp) },
    (given, nowMs) => {
      const atMs = typeof given === 'number' ? nowMs + Math.ceil(given * 1000) : Date.parse(given);
      if (Number.isNaN(atMs)) return fail(`"${field.name}" is not a valid time`);
      return atMs > nowMs
        ? succeed(atMs)
        : fail(`"${field.name}" is in the past: omit it, or give a later time`);
    },
    (value) => (value === undefined ? null : new Date(value).toISOString()),
  ),
  // Deadlines are not compared, because a relative deadline resolves to a different time whenever a request is
  // repeated.
  compare: () => ({}),
});
