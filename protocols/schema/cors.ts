/** CORS settings of a function URL or a route set. The fields and bounds are those of Lambda's URL configuration. */
import type * as tldts from 'tldts';
import Type from 'typebox';
import { listOf, type Value, whole } from './fields.ts';

const Origin = Type.String({
  maxLength: 253,
  pattern: '^(\\*|[A-Za-z][A-Za-z0-9+.-]*://[A-Za-z0-9_.:*\\[\\]-]+)$',
  'x-expected': '* or an origin without a path or final slash, such as https://example.com',
});
const Method = Type.String({
  pattern: '^(\\*|[A-Za-z]{1,16})$',
  'x-expected': '* or one HTTP method',
});
const HeaderName = Type.String({
  pattern: "^[A-Za-z0-9_!#$%&'*+.^`|~-]{1,128}$",
  'x-expected': '* or one header name',
});

const fields = {
  allowOrigins: Type.Optional(
    listOf(Origin, 100, { description: 'Origins that may call. `*` matches any text, as in https://*.' }),
  ),
  allowMethods: Type.Optional(listOf(Method, 16, { description: 'Methods that a preflight may ask for.' })),
  allowHeaders: Type.Optional(listOf(HeaderName, 100, { description: 'Headers that a page may send.' })),
  exposeHeaders: Type.Optional(listOf(HeaderName, 100, { description: 'Headers that a page may read.' })),
  allowCredentials: Type.Optional(
    Type.Boolean({
      description: 'Whether a page may send cookies. Each origin must then name a host or a domain.',
    }),
  ),
  maxAgeSeconds: Type.Optional(
    whole({ maximum: 86_400, description: 'How long a browser may cache a preflight response.' }),
  ),
};

export const Cors = Type.Object(fields);
export type Cors = Value<typeof Cors>;

/** A host, or the hosts of a domain with at least two labels, and any port. */
const BOUNDED_ORIGIN = /^[^*]*(?::\*)?$|^[^:]+:\/\/[^:]*\.[\w-]+\.[a-z][\w-]*(?::[\d*]+)?$/i;

/** The labels of a host after its last wildcard. */
const WILDCARD_DOMAIN = /\*[^.:*]*\.([^:*]+)(?::.*)?$/;

let suffixes: typeof tldts | undefined;

/** Whether anyone can register a name in the domain, by the Public Suffix List. Loading the list would delay every start. */
function isPublicSuffix(domain: string): boolean {
  // The bundler includes a library only if it sees a literal `require`. `createRequire` is for running from source.
  suffixes ??= (
    typeof require === 'undefined'
      ? process.getBuiltinModule('node:module').createRequire(import.meta.url)('tldts')
      : require('tldts')
  ) as typeof tldts;
  return suffixes.getDomain(domain, { allowPrivateDomains: true }) === null;
}

/** Whether anyone can have a site that matches an allowed origin. Such a site never gets a visitor's credentials. */
export function isOpenOrigin(pattern: string): boolean {
  const domain = WILDCARD_DOMAIN.exec(pattern)?.[1];
  return !BOUNDED_ORIGIN.test(pattern) || (domain !== undefined && isPublicSuffix(domain));
}

/** Returns why new settings are refused, or null. */
export function corsProblem(cors: Cors | null | undefined): string | null {
  const open = cors?.allowCredentials ? cors.allowOrigins?.find(isOpenOrigin) : undefined;
  return open === undefined
    ? null
    : `CORS cannot have allow_credentials with the origin ${open}, because any site could then act as its visitor; list your own origins, such as https://*.example.com, or remove allow_credentials`;
}

/** The settings as users write them. */
export const CorsFields = Type.Object(
  {
    allow_origins: fields.allowOrigins,
    allow_methods: fields.allowMethods,
    allow_headers: fields.allowHeaders,
    expose_headers: fields.exposeHeaders,
    allow_credentials: fields.allowCredentials,
    max_age_seconds: fields.maxAgeSeconds,
  },
  { description: 'CORS settings.' },
);
export type CorsFields = Value<typeof CorsFields>;

export const toCors = (given: CorsFields): Cors => ({
  ...(given.allow_origins && { allowOrigins: given.allow_origins }),
  ...(given.allow_methods && { allowMethods: given.allow_methods }),
  ...(given.allow_headers && { allowHeaders: given.allow_headers }),
  ...(given.expose_headers && { exposeHeaders: given.expose_headers }),
  ...(given.allow_credentials !== undefined && { allowCredentials: given.allow_credentials }),
  ...(given.max_age_seconds !== undefined && { maxAgeSeconds: given.max_age_seconds }),
});

export const toCorsFields = (cors: Cors) => ({
  ...(cors.allowOrigins && { allow_origins: [...cors.allowOrigins] }),
  ...(cors.allowMethods && { allow_methods: [...cors.allowMethods] }),
  ...(cors.allowHeaders && { allow_headers: [...cors.allowHeaders] }),
  ...(cors.exposeHeaders && { expose_headers: [...cors.exposeHeaders] }),
  ...(cors.allowCredentials !== undefined && { allow_credentials: cors.allowCredentials }),
  ...(cors.maxAgeSeconds !== undefined && { max_age_seconds: cors.maxAgeSeconds }),
});
