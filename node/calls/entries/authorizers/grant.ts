/** What an authorizer knows about a caller that it admitted, and the forms in which functions receive it. Pure. */
import type { PayloadFormat } from '../../../../protocols/schema/function-url.ts';
import { textOf } from '../../../base/lib/exact-json.ts';

/** Web servers get the grant in this header. */
export const GRANT_HEADER = 'X-Fsched-Authorizer';

export type Fields = Readonly<Record<string, unknown>>;

export type Grant =
  | {
      readonly type: 'jwt' | 'cognito';
      readonly claims: Fields;
      /** The claims that web servers get. Absent for all. */
      readonly headerClaims?: readonly string[];
      /** The JWT's scopes. As in API Gateway, it is null unless the route requires one. */
      readonly scopes: readonly string[] | null;
    }
  | {
      readonly type: 'function';
      readonly principalId: string | undefined;
      readonly context: Fields | null;
      /** Zero for a cached result. */
      readonly latencyMs: number;
    };

/** The value of `GRANT_HEADER`: JSON in ASCII, in which claims and context have their original types. */
export function grantHeaderOf(grant: Grant): string {
  const fields =
    grant.type === 'function'
      ? { principalId: grant.principalId, context: grant.context }
      : { claims: only(grant.claims, grant.headerClaims) };
  return JSON.stringify(fields).replace(
    /[^ -~]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

const only = (fields: Fields, names: readonly string[] | undefined): Fields =>
  names ? Object.fromEntries(Object.entries(fields).filter(([name]) => names.includes(name))) : fields;

/** The `requestContext.authorizer` of a handler's event. */
export function authorizerContextOf(grant: Grant, payload: PayloadFormat): object {
  if (grant.type === 'function') {
    const { context, principalId, latencyMs } = grant;
    if (payload === '2.0') return { lambda: context };
    return { ...asTexts(context ?? {}, textOf), principalId, integrationLatency: latencyMs };
  }
  if (grant.type === 'cognito' && payload === '1.0') return { claims: asTexts(grant.claims, restApiClaim) };
  const jwt = { claims: asTexts(grant.claims, httpApiClaim), scopes: grant.scopes };
  return payload === '2.0' ? { jwt } : jwt;
}

const asTexts = (fields: Fields, format: (value: unknown, name: string) => string): Record<string, string> =>
  Object.fromEntries(
    Object.entries(fields).flatMap(([name, value]) => (value === null ? [] : [[name, format(value, name)]])),
  );

const httpApiClaim = (value: unknown): string =>
  Array.isArray(value) ? `[${value.map(textOf).join(' ')}]` : textOf(value);

/** A REST API writes two of the times as Java prints a date, and AWS's Java libraries parse that form. */
function restApiClaim(value: unknown, name: string): string {
  if (Array.isArray(value)) return value.map(textOf).join(',');
  if (typeof value !== 'number' || (name !== 'exp' && name !== 'iat')) return textOf(value);
  const [weekday, day, month, year, time] = new Date(value * 1000).toUTCString().split(/,? /);
  return `${weekday} ${month} ${day} ${time} UTC ${year}`;
}
