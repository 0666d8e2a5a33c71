/**
 * Lambda's event filters, which are EventBridge's event patterns. Pure.
 * https://docs.aws.amazon.com/lambda/latest/dg/invocation-eventfiltering.html
 */
import { fail, type Outcome, succeed } from './outcome.ts';

/** The value is undefined if the field is missing. */
export type Matcher = (value: unknown) => boolean;

class PatternError extends Error {}

const MAX_DEPTH = 32;

const refuse = (problem: string): never => {
  throw new PatternError(problem);
};

export const isRecord = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

/** A message's content, which a pattern tests only if both are JSON objects, or both are plain text. */
class Payload {
  readonly content: unknown;
  readonly passesOtherwise: boolean;

  constructor(content: unknown, passesOtherwise: boolean) {
    this.content = content;
    this.passesOtherwise = passesOtherwise;
  }
}

/**
 * Marks content that passes a pattern of the other format, as Kafka's values do on Lambda. Undefined stands for content
 * that is not text.
 */
export const lenient = (content: unknown): unknown => new Payload(content, true);

/**
 * Marks content that fails a pattern of the other format.
 * https://docs.aws.amazon.com/lambda/latest/dg/with-sqs-filtering.html
 */
export const strict = (content: unknown): unknown => new Payload(content, false);

const isLeaf = (value: unknown): boolean => value === null || !['object', 'undefined'].includes(typeof value);

/**
 * A message that matches no filter is dropped, so a pattern that could not work as its author meant is refused.
 * @param fields the top-level fields of a record
 */
export function compileFilter(pattern: unknown, fields: readonly string[]): Outcome<Matcher, string> {
  try {
    return succeed(compileObject(pattern, 0, fields));
  } catch (error) {
    if (error instanceof PatternError) return fail(error.message);
    throw error;
  }
}

function compileObject(pattern: unknown, depth: number, fields?: readonly string[]): Matcher {
  if (!isRecord(pattern) || Object.keys(pattern).length === 0)
    return refuse('a pattern must be an object with at least one field');
  if (depth > MAX_DEPTH) refuse('the pattern is nested too deeply');
  const parts = Object.entries(pattern).map(([key, rule]): Matcher => {
    if (key === '$or') return anyOf(listIn(key, rule).map((each) => compileObject(each, depth + 1, fields)));
    if (fields !== undefined && !fields.includes(key))
      refuse(`a record has no field "${key}"; put the pattern under "${fields[0]}"`);
    const matches = isRecord(rule)
      ? compileObject(rule, depth + 1)
      : anyOf(listIn(key, rule).map(compileRule));
    return (value) => {
      const field = isRecord(value) && Object.hasOwn(value, key) ? value[key] : undefined;
      if (field instanceof Payload)
        return field.content === undefined || isRecord(field.content) !== isRecord(rule)
          ? field.passesOtherwise
          : matches(field.content);
      // An array matches if one of its items does.
      const items = Array.isArray(field) ? field.flat(MAX_DEPTH) : [field];
      return items.length === 0 ? matches(undefined) : items.some(matches);
    };
  });
  return (value) => parts.every((matches) => matches(value));
}

const anyOf =
  (matchers: readonly Matcher[]): Matcher =>
  (value) =>
    matchers.some((matches) => matches(value));

const listIn = (key: string, value: unknown): readonly unknown[] =>
  Array.isArray(value) && value.length > 0 ? value : refuse(`"${key}" needs a list of values, such as ["a"]`);

function compileRule(rule: unknown): Matcher {
  if (isLeaf(rule)) return (value) => value === rule;
  const [operator, operand] = operatorOf(rule);
  switch (operator) {
    case 'exists':
      if (typeof operand !== 'boolean') refuse('"exists" needs true or false');
      return (value) => isLeaf(value) === operand;
    case 'numeric':
      return compileRange(operand);
    case 'anything-but': {
      const [inner, operands] = isRecord(operand) ? operatorOf(operand) : [null, operand];
      const excluded = anyOf(
        listIn(operator, [operands].flat()).map((each) =>
          inner === null ? compileExact(each) : compileText(inner, each),
        ),
      );
      return (value) => isLeaf(value) && !excluded(value);
    }
    default:
      return compileText(operator, operand);
  }
}

const compileExact = (rule: unknown): Matcher =>
  isLeaf(rule) ? compileRule(rule) : refuse('"anything-but" needs values, or one operator');

function operatorOf(rule: unknown): readonly [string, unknown] {
  const [first, second] = isRecord(rule) ? Object.entries(rule) : [];
  return first !== undefined && second === undefined
    ? first
    : refuse('a rule must be a value or one operator');
}

const TEXT_TESTS = new Map<string, (text: string, operand: string) => boolean>([
  ['prefix', (text, operand) => text.startsWith(operand)],
  ['suffix', (text, operand) => text.endsWith(operand)],
  ['equals-ignore-case', (text, operand) => text.toLowerCase() === operand.toLowerCase()],
]);

function compileText(operator: string, given: unknown): Matcher {
  const test = TEXT_TESTS.get(operator) ?? refuse(`the operator "${operator}" is not supported`);
  const [inner, operand] = isRecord(given) ? operatorOf(given) : [null, given];
  if (typeof operand !== 'string' || (inner !== null && inner !== 'equals-ignore-case'))
    return refuse(`"${operator}" needs a string`);
  const fold = (text: string): string => (inner === null ? text : text.toLowerCase());
  return (value) => typeof value === 'string' && test(fold(value), fold(operand));
}

const COMPARISONS = new Map<unknown, (value: number, bound: number) => boolean>([
  ['=', (value, bound) => value === bound],
  ['<', (value, bound) => value < bound],
  ['<=', (value, bound) => value <= bound],
  ['>', (value, bound) => value > bound],
  ['>=', (value, bound) => value >= bound],
]);

function compileRange(operand: unknown): Matcher {
  const terms = listIn('numeric', operand);
  const tests: ((value: number) => boolean)[] = [];
  for (let at = 0; at < terms.length; at += 2) {
    const compare = COMPARISONS.get(terms[at]);
    const bound = terms[at + 1];
    if (compare === undefined || typeof bound !== 'number')
      return refuse('"numeric" needs comparisons and numbers, such as [">", 0, "<=", 5]');
    tests.push((value) => compare(value, bound));
  }
  return (value) => typeof value === 'number' && tests.every((test) => test(value));
}
