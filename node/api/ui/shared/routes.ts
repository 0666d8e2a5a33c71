/** Who may call an HTTP route, in words. */
import type { RouteSet } from '../../../../client/index.ts';

interface Access {
  readonly access: string;
  readonly authorizer?: string | undefined;
  readonly scopes?: readonly string[] | undefined;
}

export const describeAccess = ({ access, authorizer, scopes }: Access): string =>
  authorizer === undefined ? access : `${authorizer}${scopes ? ` (${scopes.join(' or ')})` : ''} or token`;

export function describeAuthorizer(authorizer: NonNullable<RouteSet['authorizers']>[number]): string {
  const { type, issuers, audiences, function_name: functionName, ttl_seconds: seconds } = authorizer;
  if (issuers === undefined)
    return `${type}, decided by ${functionName}, ${seconds ? `cached for ${seconds} s` : 'not cached'}`;
  return `${type}, issued by ${issuers.join(' or ')}${audiences ? ` for ${audiences.join(' or ')}` : ''}`;
}
