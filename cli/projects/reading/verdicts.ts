/**
 * What fsched does with each key of a project file. A reader has one table in the shape of its tool's schema, and
 * `judge` applies it after the reader has run, so no key is ignored by accident.
 */
import { isList, isMapping, ProjectError } from './document.ts';
import type { Section } from './section.ts';

export type Table = Readonly<Record<string, Verdict>>;

export type Verdict =
  | { readonly kind: 'translated' | 'no effect' }
  | { readonly kind: 'listed' | 'warned' | 'refused'; readonly text: string }
  | { readonly kind: 'keys' | 'types'; readonly table: Table; readonly others: Verdict | undefined }
  | { readonly kind: 'by value'; readonly decide: (section: Section) => Verdict };

/** The reader puts the whole value into the plan. If it did not read the key in this file, the key is listed. */
export const TRANSLATED: Verdict = { kind: 'translated' };

/** The key changes nothing that a function or its caller can observe, such as a description. */
export const NO_EFFECT: Verdict = { kind: 'no effect' };

/** The deploy names the key and goes on. This is only for keys without which the function's code behaves the same. */
export const listed = (effect: string): Verdict => ({ kind: 'listed', text: effect });

/** The deploy warns and goes on. Code that depends on the key fails without it, but other code works. */
export const warned = (advice: string): Verdict => ({ kind: 'warned', text: advice });

/** The deploy stops, and the text says what to do instead. Any key whose omission loses or exposes data needs this. */
export const refused = (advice: string): Verdict => ({ kind: 'refused', text: advice });

/**
 * The value is a mapping, or a list of mappings, whose keys have verdicts of their own. `others` is for keys that the
 * user names. A scalar in its place is a short form, which the reader translates.
 */
export const keys = (table: Table, others?: Verdict): Verdict => ({ kind: 'keys', table, others });

/** The value is a mapping whose `Type` selects its verdict. */
export const types = (table: Table, others?: Verdict): Verdict => ({ kind: 'types', table, others });

export const byValue = (decide: (section: Section) => Verdict): Verdict => ({ kind: 'by value', decide });

/** Gives one verdict to several keys, which are separated by white space. */
export const all = (verdict: Verdict, names: string): Table =>
  Object.fromEntries(
    names
      .trim()
      .split(/\s+/)
      .map((name) => [name, verdict]),
  );

export const verdictIn = (
  { table, others }: Extract<Verdict, { table: Table }>,
  name: string,
): Verdict | undefined => (Object.hasOwn(table, name) ? table[name] : others);

const UNKNOWN = listed('unknown to fsched, and not applied; check its spelling and indentation');
const ACCESS_KEY = /auth(?!or(?!i[sz]))|api[_-]?key|resource[_-]?policy|(?:white|allow)[_-]?list|^private$/i;
const MISPLACED = refused(
  'unknown to fsched in this place, so it would restrict nothing; correct its spelling or indentation, or remove it',
);
const NOT_READ = listed('not applied');

interface Context {
  /** Whether the reader asked for the key. */
  readonly wasRead: boolean;
  /** Whether the key, or one that contains it, has a finding already. It gets no second one, but can still be refused. */
  readonly isListed: boolean;
}

/** Lists or refuses the keys under `section`. Only a `byValue` verdict asks for a value. Throws `ProjectError`. */
export function judge(
  section: Section,
  verdict: Verdict,
  outer: Context = { wasRead: true, isListed: false },
): void {
  const { reading } = section;
  if (section.raw == null || section.isLeftOut) return;
  const context = { ...outer, isListed: outer.isListed || reading.isReported(section.path) };
  switch (verdict.kind) {
    case 'no effect':
      return;
    case 'translated':
      // An open question may have stopped the reader before this key.
      if (!context.wasRead && reading.questions.size === 0) judge(section, NOT_READ, context);
      return;
    case 'listed':
      if (!context.isListed && hasValue(section)) section.report(verdict.text);
      return;
    case 'warned':
      if (hasValue(section)) section.warn(verdict.text);
      return;
    case 'refused':
      if (hasValue(section)) section.refuse(verdict.text);
      return;
    case 'by value': {
      const decided = reading.attempt(() => verdict.decide(section));
      if (decided !== undefined) judge(section, decided, context);
      return;
    }
    default:
      if (reading.unasked(() => isSettled(section)))
        reading.attempt(() => judgeParts(section, verdict, context));
      else judge(section, TRANSLATED, context);
  }
}

function judgeParts(section: Section, verdict: Extract<Verdict, { table: Table }>, context: Context): void {
  const { value } = section;
  if (isList(value)) for (const item of section.items()) judge(item, verdict, context);
  else if (!isMapping(value)) judge(section, TRANSLATED, context);
  else if (verdict.kind === 'types')
    judge(section, verdictIn(verdict, section.get('Type').required()) ?? UNKNOWN, context);
  else
    for (const key of Object.keys(value)) {
      const wasRead = section.wasRead(key);
      const child = section.get(key);
      const unknown = ACCESS_KEY.test(key) && child.raw !== false ? MISPLACED : UNKNOWN;
      judge(child, verdictIn(verdict, key) ?? unknown, { ...context, wasRead });
    }
}

const isSettled = ({ value, reading }: Section): boolean =>
  value != null && !(typeof value === 'string' && reading.isPending(value));

/** Whether a key has a value that is not empty. A value that cannot be resolved here counts as one. */
export function hasValue(section: Section): boolean {
  try {
    const found = section.reading.unasked(() => ({ value: section.value }));
    if (found === undefined) return true;
    const { value } = found;
    return isList(value) || isMapping(value) ? Object.keys(value).length > 0 : value != null;
  } catch (error) {
    if (error instanceof ProjectError) return true;
    throw error;
  }
}
