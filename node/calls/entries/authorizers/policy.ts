/** Evaluates the IAM policy that an authorizer function returns. Pure. */
import Type from 'typebox';
import { listOf, type Value } from '../../../../protocols/schema/fields.ts';
import { matchesWildcard } from '../../../base/lib/wildcard.ts';
import { foldCase } from '../urls/router.ts';

/** A method ARN up to its account. */
export const ARN_PREFIX = 'arn:aws:execute-api:local:';
const ACTION = 'execute-api:invoke';
/** API Gateway's limit for a resource. */
const Pattern = Type.String({ maxLength: 512 });
const Patterns = Type.Optional(Type.Union([Pattern, listOf(Pattern, 1000)]));
/** A pattern with "?" takes quadratic time, so their number is limited. */
const MAX_SLOW_PATTERNS = 8;

export const Statement = Type.Object({
  Effect: Type.String({ pattern: '^([Aa]llow|ALLOW|[Dd]eny|DENY)$', 'x-expected': 'Allow or Deny' }),
  Action: Patterns,
  NotAction: Patterns,
  Resource: Patterns,
  NotResource: Patterns,
  Condition: Type.Optional(Type.Unknown()),
});
export type Statement = Value<typeof Statement>;

export interface Resource {
  /** The method ARN. */
  readonly arn: string;
  /** The method ARN of each reading of the path. */
  readonly readingArns: readonly string[];
  /** The case-folded ARNs of everything that a lenient server could take the request for. */
  readonly looseArns: readonly string[];
}

const listed = (patterns: Statement['Action']): readonly string[] => [patterns ?? []].flat();

export function policyProblem(statements: readonly Statement[]): string | null {
  for (const each of statements)
    for (const key of ['Action', 'Resource'] as const)
      if ((each[key] === undefined) === (each[`Not${key}`] === undefined))
        return `a statement needs either ${key} or Not${key}`;
  const slow = statements
    .flatMap((each) => [...listed(each.Resource), ...listed(each.NotResource)])
    .filter((pattern) => pattern.includes('?'));
  return slow.length > MAX_SLOW_PATTERNS ? `more than ${MAX_SLOW_PATTERNS} resources contain "?"` : null;
}

/**
 * Whether some statement allows the request and none denies it. Conditions and policy variables are not evaluated:
 * they never hold in an Allow, and always hold in a Deny.
 * @param regions the regions that the policy may name instead of the method ARN's
 */
export function allows(
  statements: readonly Statement[],
  resource: Resource,
  regions: readonly string[] = [],
): boolean {
  let isAllowed = false;
  for (const statement of statements) {
    const { Effect, Action, NotAction, Resource, NotResource, Condition } = statement;
    const namesAction = listed(Action ?? NotAction).some((each) => matches(each.toLowerCase(), ACTION));
    if (namesAction !== (Action !== undefined)) continue;
    const isDeny = Effect.toLowerCase() === 'deny';
    // A match of these patterns refuses the request, so they are read in the widest way.
    const isRefusing = isDeny === (Resource !== undefined);
    const patterns = listed(Resource ?? NotResource);
    const isNamed = isRefusing
      ? patterns.map(widened).some((each) => namesAnyReading(each, resource))
      : patterns.some((each) => namesAllReadings(localized(each, regions), resource));
    if (isNamed !== (Resource !== undefined)) continue;
    if (isDeny) return false;
    isAllowed ||= isEmpty(Condition);
  }
  return isAllowed;
}

function namesAnyReading(pattern: string, { arn, looseArns }: Resource): boolean {
  const folded = foldCase(pattern);
  // Frameworks serve the page "admin/" also at "admin".
  const isDirectory = /[^*]\/$/.test(pattern);
  return (
    matches(pattern, arn) ||
    looseArns.some((each) => matches(folded, each) || (isDirectory && matches(folded, `${each}/`)))
  );
}

/** For example, "*.css" does not name /report;.css, which is /report to a servlet container. */
function namesAllReadings(pattern: string, { arn, readingArns }: Resource): boolean {
  // A pattern that spells out an unusual path means that spelling.
  const isSpelledOut = pattern === arn || /[%;#\\]/.test(pattern);
  return isSpelledOut ? matches(pattern, arn) : readingArns.every((each) => matches(pattern, each));
}

const localized = (pattern: string, regions: readonly string[]): string =>
  pattern.replace(/^arn:[^:]*:execute-api:([^:]*):/, (prefix, region) =>
    regions.includes(region) ? ARN_PREFIX : prefix,
  );

const isEmpty = (value: unknown): boolean =>
  value == null || (typeof value === 'object' && Object.keys(value).length === 0);

/** A function may have the region, account and API of its AWS deployment built in. Its Deny must still apply. */
const widened = (pattern: string): string =>
  pattern.replace(/\$\{[^}]*\}/g, '*').replace(/^arn:[^:]*:execute-api:[^/]*/, 'arn:*');

const matches = (pattern: string, text: string): boolean => matchesWildcard(pattern, text, '?');
