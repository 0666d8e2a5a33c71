/** Interpreter versions: how users name one, what a function version requires, and what a node offers. */
import Type from 'typebox';
import { name, oneOf, type Value } from './fields.ts';

export const LANGUAGE_IDS = ['python', 'node', 'java'] as const;
export const Runtime = oneOf(LANGUAGE_IDS, { description: 'Language runtime.' });
export type Runtime = Value<typeof Runtime>;

/** The remedy for code in a language without a runtime. */
export const OTHER_LANGUAGES =
  'other languages run as a web server (--serve), as a container image (--image), or with a Lambda bootstrap';

/** AWS Lambda's runtime identifiers. An identifier without a version number means each node's default version. */
export const RuntimeName = Type.String({
  pattern:
    '^(python(3(\\.\\d{1,2})?)?|node(js)?(\\d{2}(\\.x)?)?|java(\\d{1,2}(\\.al2)?)?|provided(\\.al2(023)?)?)$',
  description:
    "Runtime and version, such as python3.13, nodejs22.x or java21. Default: what the bundle's files require, or else each node's default.",
  'x-expected': `a runtime such as python3.13, nodejs22.x, java21 or provided.al2023; ${OTHER_LANGUAGES}`,
});

/** Splits a runtime identifier. `version` is the leading release numbers, such as 3.13, or null for any version. */
export function parseRuntimeName(text: string): { runtime: string; version: string | null } {
  const [, word = '', digits] = /^([a-z]+)(\d+(?:\.\d+)?)?/.exec(text) ?? [];
  const isAny = digits === undefined || (word === 'python' && digits === '3');
  return { runtime: word === 'nodejs' ? 'node' : word, version: isAny ? null : digits };
}

/** Nodes do not use older interpreters, even if they are installed. */
export const OLDEST_VERSIONS: Readonly<Record<string, string>> = { python: '3.8', node: '20' };

export const isTooOld = (runtime: string, version: string): boolean =>
  version.localeCompare(OLDEST_VERSIONS[runtime] ?? '0', 'en', { numeric: true }) < 0;

export const InterpreterRequirement = Type.Object(
  {
    runtime: Runtime,
    versions: Type.String({
      maxLength: 256,
      pattern: '^[0-9.*,<>=!~]*$',
      description: 'Acceptable versions as a PEP 440 specifier, such as ==3.13.*. Empty: any.',
    }),
  },
  { description: 'The interpreters that may run the function. Each node uses the first that it has.' },
);
export type InterpreterRequirement = Value<typeof InterpreterRequirement>;

export const Platform = name(128, {
  description: 'Runtime version, architecture and C library that an environment was built for.',
  examples: ['cpython-311-x86_64-glibc2.36'],
});

export const MAX_OFFERED_INTERPRETERS = 64;
export const OfferedInterpreter = Type.Object({
  /** Any string rather than `Runtime`, so that a node accepts gossip from a later release that has more languages. */
  runtime: name(32),
  version: name(32),
  platform: Platform,
});
export type OfferedInterpreter = Value<typeof OfferedInterpreter>;
