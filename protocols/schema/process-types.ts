/** A server's other process types, as in a Procfile. Their instances are called workers: they have no port and no calls. */
import Type from 'typebox';
import { Command, listOf, whole } from './fields.ts';
import { fail, type Outcome, succeed } from './outcome.ts';

export const MAX_PROCESS_TYPES = 32;
export const MAX_WORKERS = 100;
/** The time between SIGTERM and SIGKILL for the workers of a function that sets none, as on Heroku. */
export const WORKER_GRACE_MS = 30_000;
/** A worker counts as started once it has run for this long, as with Nomad's `min_healthy_time`. */
export const WORKER_STEADY_MS = 10_000;
/** An exit after this long is no part of a crash loop. */
export const WORKER_RECOVERED_MS = 60_000;
export const CRASH_LOOP_EXITS = 3;

export const ProcessType = Type.String({
  pattern: '^[A-Za-z0-9_-]{1,64}$',
  'x-expected': 'up to 64 letters, digits, "-" and "_"',
});

const byType = <T>(value: object, description: string, expected: string) =>
  Type.Unsafe<Readonly<Record<string, T>>>({
    type: 'object',
    propertyNames: ProcessType,
    additionalProperties: value,
    maxProperties: MAX_PROCESS_TYPES,
    description,
    'x-expected': `an object with up to ${MAX_PROCESS_TYPES} process types, each with ${expected}`,
  });

const Count = whole({ maximum: MAX_WORKERS });
export const ProcessCommands = byType<string>(
  Command,
  'The shell command of each process type other than web. Default: those of the Procfile.',
  'a command',
);
export const ProcessCounts = byType<number>(
  Count,
  'The number of workers of each process type. Default: none.',
  `a number from 0 to ${MAX_WORKERS}`,
);

export const StoredCommands = listOf(Type.Object({ type: ProcessType, value: Command }), MAX_PROCESS_TYPES);
export const StoredCounts = listOf(Type.Object({ type: ProcessType, value: Count }), MAX_PROCESS_TYPES);

type Stored<T> = readonly { readonly type: string; readonly value: T }[];

export const storeByType = <T>(written: Readonly<Record<string, T>>): Stored<T> =>
  Object.entries(written)
    .map(([type, value]) => ({ type, value }))
    .sort((a, b) => (a.type < b.type ? -1 : 1));

export const presentByType = <T>(stored: Stored<T>): Record<string, T> =>
  Object.fromEntries(stored.map(({ type, value }) => [type, value]));

export const showByType = (written: Readonly<Record<string, unknown>>): string =>
  Object.entries(written)
    .map(([type, value]) => `${type}=${value}`)
    .join(', ');

export function parseCommands(texts: readonly string[]): Outcome<Record<string, string>, string> {
  const pairs = texts.map((text) => /^([\w-]{1,64})=(.+)$/.exec(text)?.slice(1));
  return pairs.every((pair) => pair !== undefined)
    ? succeed(Object.fromEntries(pairs))
    : fail("expected TYPE=COMMAND, such as worker='node worker.js'");
}

export function parseCounts(texts: readonly string[]): Outcome<Record<string, number>, string> {
  const pairs = texts.flatMap((text) => text.split(',')).map((text) => /^([\w-]{1,64})=(\d+)$/.exec(text));
  return pairs.every((pair) => pair !== null && Number(pair[2]) <= MAX_WORKERS)
    ? succeed(Object.fromEntries(pairs.map((pair) => [pair?.[1], Number(pair?.[2])])))
    : fail(`expected TYPE=N, such as worker=2, with N up to ${MAX_WORKERS}`);
}
