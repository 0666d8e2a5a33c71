/**
 * During a rolling upgrade, this node may forward a request to an older master that lacks the route or does not know a
 * key in the request. The client is then told to finish the upgrade, as for any other feature that the cluster does
 * not support yet. New routes get this behaviour automatically.
 */
import type { FastifyRequest } from 'fastify';
import { advertisedLevel, SUPPORTED_LEVEL } from '../../../protocols/schema/features.ts';
import type { ClusterView } from '../../../protocols/schema/views.ts';
import { ApiError } from '../../calls/http/errors.ts';
import { type Described, NONE } from '../../calls/http/unknown-keys.ts';

/**
 * Matches the error message for a missing route. No release has a separate error code for that case, so later releases
 * must keep this wording.
 */
const NO_ROUTE = /"message":"(?:no route for|there is nothing at) [A-Z]+ \//;
const UNKNOWN_KEY = /"unknown key \\"(\w+)\\" in the (body|query); allowed keys: ([\w, ]*)"/;
const MAX_NAMED_MEMBERS = 10;

/**
 * Returns an error that asks for an upgrade, if the master's 400, 404 or 405 shows that the master lacks a route or
 * key. Returns null if the master's response should be relayed unchanged.
 */
export function upgradeNeeded(
  request: FastifyRequest,
  { status, body }: { readonly status: number; readonly body: string },
  cluster: () => ClusterView,
): ApiError | null {
  const problem = status === 400 ? lackedKey(request, body) : lackedRoute(request, status, body);
  return problem === null ? null : askToUpgrade(problem, cluster());
}

function lackedRoute({ method, url }: FastifyRequest, status: number, body: string): string | null {
  return status === 405 || NO_ROUTE.test(body)
    ? `there is nothing at ${method} ${url.split('?', 1)[0]}`
    : null;
}

/**
 * Describes a request key that this node accepts but the master rejected, or returns null. The master's error lists
 * the allowed keys, which shows whether the rejected key was at the top level or in a nested object.
 */
function lackedKey({ routeOptions: { schema } }: FastifyRequest, body: string): string | null {
  const [, key = '', part, allowed = ''] = UNKNOWN_KEY.exec(body) ?? [];
  const { properties = {} } = ((part === 'body' ? schema?.body : schema?.querystring) ?? {}) as Described;
  const isOurs = [key, ...allowed.split(', ').filter((each) => each !== '' && each !== NONE)].every((each) =>
    Object.hasOwn(properties, each),
  );
  return isOurs ? `the key "${key}" is not supported` : null;
}

function askToUpgrade(problem: string, { members }: ClusterView): ApiError {
  const older = members
    .filter(
      ({ role, capacity }) => role === 'master' || !capacity || advertisedLevel(capacity) < SUPPORTED_LEVEL,
    )
    .map(({ member }) => member.name);
  const more = older.length > MAX_NAMED_MEMBERS ? ` and ${older.length - MAX_NAMED_MEMBERS} more` : '';
  return new ApiError(
    'CONFLICT',
    `${problem} on the master, which runs an older release; upgrade these members: ${older.slice(0, MAX_NAMED_MEMBERS).join(', ')}${more}`,
  );
}
