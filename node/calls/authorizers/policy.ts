/** Evaluates the IAM policy that an authorizer function returns. Pure. */
import Type from 'typebox';
import { listOf, type Value } from '../../../protocols/schema/fields.ts';
import { matchesWildcard } from '../../lib/wildcard.ts';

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
  /** The ARN of the path as a lenient web framework would read it. A Deny for it applies too. */
  readonly looseArn: string;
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
 */
export function allows(statements: readonly Statement[], { arn, looseArn }: Resource): boolean {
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
      ? patterns.map(widened).some((each) => matches(each, arn) || matches(each, looseArn))
      : patterns.some((each) => matches(each, arn));
    if (isNamed !== (Resource !== undefined)) continue;
    if (isDeny) return false;
    isAllowed ||= isEmpty(Condition);
  }
  return isAllowed;
}

const isEmpty = (value: unknown): boolean =>
  value == null || (typeof value === 'object' && Object.keys(value).length === 0);

/** A function may have the region, account and API of its AWS deployment built in. Its Deny must still apply. */
const widened = (pattern: string): string =>
  pattern.replace(/\$\{[^}]*\}/g, '*').replace(/^arn:[^:]*:execute-api:[^/]*/, 'arn:*');

const matches = (pattern: string, text: string): boolean => matchesWildcard(pattern, text, '?');
