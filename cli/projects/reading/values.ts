/**
 * The values that a tool allows for the keys that select a behaviour. A reader compares such a key with some of its
 * values, and would take a misspelt one for the default. `Section` itself checks the flags and numbers that it reads.
 */
import { fieldOf, isList, isMapping, isScalar, ProjectError, Spelling } from './document.ts';
import type { Section } from './section.ts';

export interface Allowed {
  readonly pattern: RegExp;
  readonly expected: string;
}

/** The keys are paths, in which `*` stands for any key. A list stands for each of its items. */
export type Values = Readonly<Record<string, Allowed>>;

export const matching = (pattern: RegExp, expected: string): Allowed => ({ pattern, expected });

/** @param words are separated by spaces, and have no special characters */
export const oneOf = (words: string, flags?: 'i'): Allowed =>
  matching(
    new RegExp(`^(?:${words.replaceAll(' ', '|')})$`, flags),
    words.replaceAll(' ', ', ').replace(/,(?= \S+$)/, ' or'),
  );

export const FLAG = matching(/^(?:true|false|0|1)$/i, 'true or false');
export const PAYLOAD = matching(/^[12](?:\.0)?$/, '1.0 or 2.0');
export const ENDPOINT_TYPE = oneOf('EDGE REGIONAL PRIVATE', 'i');
export const INVOKE_MODE = oneOf('BUFFERED RESPONSE_STREAM', 'i');

export const under = (path: string, values: Values): Values =>
  Object.fromEntries(Object.entries(values).map(([key, allowed]) => [`${path}.${key}`, allowed]));

/** Throws `ProjectError` for a value that is not allowed. It asks for no value, and marks no key as read. */
export function judgeValues(section: Section, values: Values = {}): void {
  for (const [path, allowed] of Object.entries(values)) {
    const hasLongForm = Object.keys(values).some((other) => other.startsWith(`${path}.`));
    for (const found of sectionsAt(section, path.split('.'))) {
      const { value } = found;
      const isAllowed = isScalar(value)
        ? allowed.pattern.test(String(value instanceof Spelling ? value.value : value))
        : hasLongForm;
      if (!isAllowed) found.refuse(`expected ${allowed.expected}`);
    }
  }
}

function sectionsAt(section: Section, path: readonly string[]): Section[] {
  const value = knownValueOf(section);
  const [key, ...rest] = path;
  if (isList(value))
    return value.flatMap((item, index) =>
      section.reading.step(() => sectionsAt(section.with(item, `${section.path}[${index}]`), path)),
    );
  if (key === undefined) return value == null ? [] : [section.with(value)];
  if (!isMapping(value)) return [];
  return (key === '*' ? Object.keys(value) : [key]).flatMap((name) =>
    sectionsAt(section.with(fieldOf(value, name), section.path ? `${section.path}.${name}` : name), rest),
  );
}

/** A value that cannot be resolved here is undefined. If a reader needs it, that reader asks for it or reports it. */
function knownValueOf(section: Section) {
  try {
    return section.reading.unasked(() =>
      typeof section.value === 'string' ? section.settled() : section.value,
    );
  } catch (error) {
    if (error instanceof ProjectError) return undefined;
    throw error;
  }
}
