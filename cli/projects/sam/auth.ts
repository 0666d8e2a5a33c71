/** Which of SAM's `Auth` settings restrict a route. An unknown setting counts as a restriction. */
import type { Route } from '../../../protocols/schema/route-set.ts';
import type { Claim, Described } from '../aws/authorizers.ts';
import type { Section } from '../reading/section.ts';
import { hasValue } from '../reading/verdicts.ts';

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
  readonly findAuthorizer: (name: string) => Described | undefined;
}

export function routeGuards(
  api: Section,
  event: Section | undefined,
  route: RouteFacts,
): { readonly restrictions: Section[]; readonly claim: Claim | undefined } {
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
  const stated = own.get('Authorizer');
  const fallback = api.get('DefaultAuthorizer');
  const namesOne = (setting: Section): boolean => (setting.settled() ?? 'NONE') !== 'NONE';
  const [place] = guard(stated, isExempt ? null : fallback, namesOne);
  const read = (selection: Section) => {
    const name = selection.required();
    if (name === 'AWS_IAM') return null;
    if (!mayRelax && namesOne(fallback) && name !== fallback.required())
      selection.refuse(
        "SAM applies the default authorizer under the API's own definition; set OverrideApiAuth",
      );
    const described = route.findAuthorizer(name) ?? selection.refuse(`Auth.Authorizers has no ${name}`);
    const scopes = own.get('AuthorizationScopes');
    // A REST API takes an event's scopes only with its `Authorizer`, and then also an empty list.
    const applies = mayRelax && (route.isRest ? selection === stated && scopes.isSet : hasValue(scopes));
    if (!applies && hasValue(scopes))
      scopes.refuse("it needs the event's Authorizer, and OverrideApiAuth under the API's own definition");
    const shared = api.get('Authorizers').get(name).get('AuthorizationScopes');
    return { ...described, scopes: applies ? scopes : shared };
  };
  const restrictions = [
    ...(place ? [place] : []),
    ...guard(
      own.get('ApiKeyRequired'),
      skipsPreflight('AddApiKeyRequiredToCorsPreflight') ? null : api.get('ApiKeyRequired'),
      (setting) => setting.flag() === true,
    ),
  ];
  return { restrictions, claim: place && { place, read: () => read(place) } };
}
