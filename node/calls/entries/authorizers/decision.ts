/** Reads the result of an authorizer function. Pure. */
import Type from 'typebox';
import { readJson } from '../../../../protocols/input/text.ts';
import type { Authorizer } from '../../../../protocols/schema/authorizer.ts';
import { check } from '../../../../protocols/schema/check.ts';
import { listOf, nullable } from '../../../../protocols/schema/fields.ts';
import { describeFailure, type ExecutedCall } from '../../../../protocols/schema/invocation.ts';
import { parseExactly, textOf } from '../../../base/lib/exact-json.ts';
import type { Fields } from './grant.ts';
import { policyProblem, Statement } from './policy.ts';
import { authorizerFailed, invalidToken } from './refusals.ts';

export const MAX_RESULT_BYTES = 64 * 1024;
/** A function refuses with 401 by failing with exactly this message. */
const UNAUTHORIZED = 'Unauthorized';

export interface Decision {
  /** A simple response decides all requests alike. A policy is evaluated for each one. */
  readonly verdict: boolean | readonly Statement[];
  readonly principalId: string | undefined;
  readonly context: Fields | null;
}

const context = Type.Optional(nullable(Type.Record(Type.String(), Type.Unknown())));
const SimpleResponse = Type.Object({ isAuthorized: Type.Boolean(), context });
const PolicyResponse = Type.Object({
  principalId: Type.Optional(Type.Union([Type.String(), Type.Number(), Type.Null()])),
  policyDocument: Type.Object({ Statement: Type.Unknown() }),
  context,
});
const Statements = listOf(Statement, 1000);

/** @throws ApiError UNAUTHORIZED if the function says so, and INTERNAL if it failed or its response is invalid */
export function decisionOf(
  result: ExecutedCall,
  { simpleResponses }: Authorizer,
  requestId: string,
): Decision {
  const refusal = () => invalidToken('the authorizer does not accept it');
  const invalid = (problem: string) => authorizerFailed(`returned an invalid response: ${problem}`);
  if (result.type === 'error')
    // biome-ignore lint/plugin: The message is the authorizer's, and API Gateway defines it.
    throw result.failure === 'exception' && result.error.message === UNAUTHORIZED
      ? refusal()
      : authorizerFailed(describeFailure(result, requestId));
  if (result.value.length > MAX_RESULT_BYTES) throw invalid(`it is larger than ${MAX_RESULT_BYTES} bytes`);
  const json = readJson(result.value);
  if (!json.ok) throw invalid('it is not JSON');
  const { value, text } = json.value;
  if (Object(value).errorMessage === UNAUTHORIZED) throw refusal();
  const read = <S extends Type.TSchema>(schema: S, part: unknown) => {
    const checked = check(schema, part);
    if (checked.ok) return checked.value;
    throw invalid(checked.error);
  };
  const { principalId, context = null } = Object(parseExactly(text));
  if (simpleResponses)
    return { verdict: read(SimpleResponse, value).isAuthorized, principalId: undefined, context };
  const { policyDocument } = read(PolicyResponse, value);
  // Typed languages write an absent field as null.
  const statements = [policyDocument.Statement]
    .flat()
    .map((each) => Object.fromEntries(Object.entries(Object(each)).filter(([, field]) => field !== null)));
  const verdict = read(Statements, statements);
  const problem = policyProblem(verdict);
  if (problem !== null) throw invalid(problem);
  return { verdict, principalId: principalId == null ? undefined : textOf(principalId), context };
}
