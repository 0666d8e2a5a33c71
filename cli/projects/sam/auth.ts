/** Which of SAM's `Auth` settings restrict a route. An unknown setting counts as a restriction. */
import type { Route } from '../../../protocols/schema/route-set.ts';
import type { Section } from '../section.ts';
import { hasValue } from '../verdicts.ts';

const PER_ROUTE =
  /^(?:Authorizers?|DefaultAuthorizer|ApiKeyRequired|EnableIamAuthorizer|Add(?:DefaultAuthorizer|ApiKeyRequired)ToCorsPreflight|InvokeRole|AuthorizationScopes|OverrideApiAuth|UsagePlan)$/;

/** An event's resource policy becomes the policy of the whole API, which then allows no other route. */
export const apiGuards = (api: Section, events: readonly Section[]): Section[] =>
  [api, ...events]
    .flatMap((auth) => auth.entries())
    .flatMap(([name, setting]) => (!PER_ROUTE.test(name) && hasValue(setting) ? [setting] : []));

interface RouteFacts {
  readonly method: Route['method'];
  readonly isRest: boolean;
  /** True if the API has its own definition, to which SAM adds nothing from events by itself. */
  readonly isClosed: boolean;
  /** True if the definition exempts the route from the default authorizer. */
  readonly isExempt: boolean;
}

export function routeGuards(api: Section, event: Section | undefined, route: RouteFacts): Section[] {
  const own = event ?? api.with({});
  const mayRelax = !route.isClosed || own.get('OverrideApiAuth').flag() === true;
  const skipsPreflight = (key: string): boolean =>
    route.method === 'OPTIONS' && api.get(key).flag() === false;
  /** The event's setting replaces the default. Where SAM ignores the event's setting, the stricter one applies. */
  const guard = (
    stated: Section,
    fallback: Section | null,
    isOn: (setting: Section) => boolean,
  ): Section[] => {
    if (stated.isSet && isOn(stated)) return [stated];
    if (fallback === null || !isOn(fallback) || (stated.isSet && mayRelax)) return [];
    if (stated.isSet) stated.report("SAM ignores it under the API's own definition, without OverrideApiAuth");
    return [fallback];
  };
  const isExempt =
    route.isExempt ||
    (route.isRest ? skipsPreflight('AddDefaultAuthorizerToCorsPreflight') : route.method === 'OPTIONS');
  return [
    ...guard(
      own.get('Authorizer'),
      isExempt ? null : api.get('DefaultAuthorizer'),
      (setting) => (setting.settled() ?? 'NONE') !== 'NONE',
    ),
    ...guard(
      own.get('ApiKeyRequired'),
      skipsPreflight('AddApiKeyRequiredToCorsPreflight') ? null : api.get('ApiKeyRequired'),
      (setting) => setting.flag() === true,
    ),
  ];
}
