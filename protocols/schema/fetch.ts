/**
 * What the server of Fetch handlers loads, and how it routes requests. The master derives it from a project's files at
 * the deploy, so a later release cannot read those files differently. Path patterns have the syntax of path-to-regexp 6.
 */
import Type from 'typebox';
import { listOf, oneOf, type Value, whole } from './fields.ts';

/** The limit of a plan as JSON. A process gets it in one environment variable. */
export const MAX_FETCH_PLAN_BYTES = 96 * 1024;
const MAX_ITEMS = 8192;

const Text = Type.String({ maxLength: MAX_FETCH_PLAN_BYTES });
const Texts = listOf(Text, MAX_ITEMS);
const Mark = Type.Optional(Type.Boolean());
const Pairs = listOf(Type.Object({ name: Text, value: Text }), MAX_ITEMS);

const FetchFunction = Type.Object({
  file: Text,
  /** Its path without a final slash. A segment `[name]` is a parameter. Absent if it gets all other requests. */
  path: Type.Optional(Text),
});
export type FetchFunction = Value<typeof FetchFunction>;

/** A redirect if its status is 3xx, and otherwise a rewrite. */
const FetchRule = Type.Object({
  source: Text,
  destination: Text,
  status: whole({ minimum: 200, maximum: 599 }),
  /** Whether it applies although a file or a function has that path. */
  isForced: Mark,
});
export type FetchRule = Value<typeof FetchRule>;

const HeaderRule = Type.Object({
  source: Text,
  headers: Pairs,
  /** The headers of earlier rules that it removes, in lower case. Needs the feature `removedHeaders`. */
  removed: Type.Optional(Texts),
});
export type HeaderRule = Value<typeof HeaderRule>;

const FetchAssets = Type.Object({
  directory: Text,
  /** Patterns of the files that are not served, as in .gitignore. */
  hidden: Texts,
  /** The page for paths without a file. With `404.html`, their status stays 404. */
  fallback: Type.Optional(Text),
  /** The name under which a Worker's `env` has the assets. */
  binding: Type.Optional(Text),
  /** Patterns of the paths that a Worker gets before the assets, and of their exceptions. */
  workerFirst: Type.Optional(Type.Object({ paths: Texts, except: Texts })),
  /** Whether a browser's navigation gets the fallback page instead of the Worker. */
  answersNavigation: Mark,
});
export type FetchAssets = Value<typeof FetchAssets>;

/** What a schedule with the expression `cron` calls. */
const FetchJob = Type.Object({
  cron: Text,
  /** A Worker's own spelling of the expression, the file of a Netlify function, or a path on Vercel. */
  target: Text,
});
export type FetchJob = Value<typeof FetchJob>;

export const FetchPlan = Type.Object({
  /** Whose conventions apply. A single module has Cloudflare's. */
  platform: oneOf(['cloudflare', 'vercel', 'netlify']),
  functions: listOf(FetchFunction, MAX_ITEMS),
  assets: Type.Optional(FetchAssets),
  rules: listOf(FetchRule, MAX_ITEMS),
  headers: listOf(HeaderRule, MAX_ITEMS),
  jobs: listOf(FetchJob, MAX_ITEMS),
  /** Each value is JSON. The function's own variables and secrets take precedence. */
  variables: Pairs,
  /** The names of the secrets without which the server does not start. */
  required: Texts,
});
export type FetchPlan = Value<typeof FetchPlan>;
