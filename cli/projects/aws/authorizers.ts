/**
 * Translates API Gateway's authorizers, which all formats describe alike. One that cannot be translated never stops a
 * deploy: its routes need an fsched token, and the finding says what to set.
 */
import { isDeepStrictEqual } from 'node:util';
import { Authorizer, authorizerProblem, Scopes, verifiesJwts } from '../../../protocols/schema/authorizer.ts';
import { explain, isValid } from '../../../protocols/schema/check.ts';
import type { Route } from '../../../protocols/schema/route-set.ts';
import { ProjectError } from '../reading/document.ts';
import { defined, type Guard, type PlannedRoute } from '../reading/plan.ts';
import type { Section } from '../reading/section.ts';

/** An authorizer as a file describes it. */
export interface Described extends Pick<Guard, 'generatedId'> {
  readonly name: string;
  readonly isRest: boolean;
  /** JWT, COGNITO_USER_POOLS, TOKEN or REQUEST, in any case. */
  readonly type: string;
  /** Identity sources, in the syntax of either kind of API. One text may list several, separated by commas. */
  readonly sources: readonly string[] | undefined;
  readonly issuer?: string | undefined;
  readonly audience?: Section;
  /** The ARNs of user pools. */
  readonly pools?: Section;
  /** Returns NAME or NAME@ALIAS, or undefined for a function outside the project. */
  readonly target: () => string | undefined;
  readonly ttl: Section;
  readonly pattern?: Section;
  readonly payload?: Section;
  readonly simpleResponses?: Section;
}

/** A route's use of an authorizer. */
export interface Claim {
  /** The setting that restricts the route. */
  readonly place: Section;
  /** Returns null for IAM authorization, for which fsched's own credentials stand. Throws `ProjectError`. */
  readonly read: () => (Described & { readonly scopes: Section }) | null;
}

export const NEEDS_TOKEN = 'cannot be enforced, so the routes that it protects need an fsched token';
const TYPES = { jwt: 'jwt', cognito_user_pools: 'cognito', token: 'token', request: 'request' } as const;
const REST_API_TTL_SECONDS = 300;

/**
 * Lists what makes a route need an fsched token. Returns the route's authorizer only if nothing else restricts the
 * route, because its users would bypass the other restrictions.
 */
export function guardOf(restrictions: readonly Section[], claim: Claim | undefined): Guard | undefined {
  const others = restrictions.filter((each) => each !== claim?.place);
  for (const other of others) other.report(NEEDS_TOKEN);
  if (claim === undefined || others.length === restrictions.length) return undefined;
  const { place } = claim;
  const found = attempt(claim);
  if (found === null) place.report(NEEDS_TOKEN);
  else if (others.length > 0)
    place.report('not applied where another setting also restricts the route, which needs an fsched token');
  else if (typeof found === 'string') place.report(`its routes need an fsched token, because ${found}`);
  else return found;
  return undefined;
}

/** Returns the guard, or the reason why there is none. The user is not asked for a value. */
function attempt({ place: { reading }, read }: Claim): Guard | string | null {
  const before = new Set(reading.questions.keys());
  const asked = (): string[] => [...reading.questions.keys()].filter((key) => !before.has(key));
  const needs = (keys: readonly string[]) => `it needs --param for ${[...new Set(keys)].join(', ')}`;
  try {
    const { value: guard, secret } = reading.traced(() =>
      reading.attempt(() => {
        const described = read();
        return described && translate(described);
      }),
    );
    if (guard === null) return null;
    if (guard === undefined) return needs(asked());
    const json = JSON.stringify(guard);
    if (reading.isPending(json)) return needs([...json.matchAll(/‹([^›]*)›/g)].map(([, key = '']) => key));
    if (secret) return 'its settings cannot be sealed; give them as plain values';
    if (!isValid(Authorizer, guard.authorizer)) return explain(Authorizer, guard.authorizer);
    if (guard.scopes && !isValid(Scopes, guard.scopes)) return `its scope ${explain(Scopes, guard.scopes)}`;
    const problem = authorizerProblem(guard.authorizer);
    return problem === null ? guard : `it ${problem}`;
  } catch (error) {
    if (error instanceof ProjectError) return `of ${error.message}`;
    throw error;
  } finally {
    for (const key of asked()) reading.questions.delete(key);
  }
}

function translate(described: Described & { readonly scopes: Section }): Guard {
  const type = new Map(Object.entries(TYPES)).get(described.type.toLowerCase());
  if (type === undefined) throw new ProjectError(`the unknown type ${described.type}`);
  const name =
    described.name
      .replace(/[^\w.-]+/g, '-')
      .replace(/^[_.-]+/, '')
      .slice(0, 56) || 'authorizer';
  const identitySources = described.sources
    ?.flatMap((each) => each.split(','))
    .flatMap((each) => (each.trim() === '' ? [] : `$${each.trim().replace(/^(?:\$|method\.)/, '')}`));
  const scopes = verifiesJwts({ type }) ? textsOf(described.scopes) : undefined;
  return {
    authorizer: { name, type, ...defined({ identitySources }), ...settingsOf(type, described) },
    ...defined({ scopes: scopes?.length ? scopes : undefined, generatedId: described.generatedId }),
  };
}

function settingsOf(type: Authorizer['type'], described: Described): Partial<Authorizer> {
  const { isRest, issuer, ttl } = described;
  if (type === 'jwt')
    return defined({
      issuers: issuer === undefined ? undefined : [issuer],
      audiences: textsOf(described.audience),
    });
  const pattern = type === 'request' ? undefined : described.pattern?.text() || undefined;
  if (type === 'cognito') return defined({ issuers: described.pools?.items().map(issuerOfPool), pattern });
  const functionName = described.target();
  if (functionName === undefined)
    throw new ProjectError('a function outside this project; add it to the file');
  const ttlSeconds = ttl.settled() === undefined ? (isRest ? REST_API_TTL_SECONDS : 0) : ttl.number();
  if (type === 'token') return defined({ functionName, ttlSeconds, pattern });
  const isOld = isRest || Number(described.payload?.settled() ?? 2) === 1;
  const simpleResponses = described.simpleResponses?.flag() || undefined;
  return defined({ functionName, ttlSeconds, payload: isOld ? '1.0' : '2.0', simpleResponses } as const);
}

/** The texts may contain placeholders, so that one finding names all missing values. */
const textsOf = (section: Section | undefined): string[] | undefined =>
  section?.isSet ? section.items().map((item) => item.text() ?? '') : undefined;

function issuerOfPool(pool: Section): string {
  const arn = pool.text() ?? '';
  const [, stated, id] = /^arn:.+:cognito-idp:(.+?):(?:\d*|‹.*›):userpool\/([^/]+)$/.exec(arn) ?? [];
  if (id === undefined)
    return pool.reading.isPending(arn) ? arn : pool.refuse('expected the ARN of a user pool');
  const region = /^([a-z\d-]+)_/.exec(id)?.[1] ?? stated;
  return `https://cognito-idp.${region}.amazonaws.com${region?.startsWith('cn-') ? '.cn' : ''}/${id}`;
}

/** Refuses an unknown key, because it may be a misspelt restriction. */
export function requireKnownKeys(section: Section, known: string): void {
  const unknown = section.keys().find((key) => !known.split(/\s+/).includes(key));
  if (unknown !== undefined) section.get(unknown).refuse('unknown key; check its spelling and indentation');
}

/** Replaces each route's guard with the name of an authorizer. Different authorizers with one name are numbered. */
export function nameAuthorizers<T extends Pick<PlannedRoute, 'guard'>>(planned: readonly T[]) {
  const distinct: Authorizer[] = [];
  const authorizers: Authorizer[] = [];
  const nameOf = (authorizer: Authorizer): string => {
    const known = authorizers[distinct.findIndex((each) => isDeepStrictEqual(each, authorizer))];
    if (known !== undefined) return known.name;
    let { name } = authorizer;
    for (let count = 2; authorizers.some((each) => each.name === name); count++)
      name = `${authorizer.name}-${count}`;
    distinct.push(authorizer);
    authorizers.push({ ...authorizer, name });
    return name;
  };
  const routes = planned.map(
    ({ guard, ...route }): Omit<T, 'guard'> & Pick<Route, 'authorizer' | 'scopes'> => ({
      ...route,
      ...defined({ authorizer: guard && nameOf(guard.authorizer), scopes: guard?.scopes }),
    }),
  );
  return { routes, authorizers };
}
