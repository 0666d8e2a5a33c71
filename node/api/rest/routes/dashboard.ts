/**
 * Serves the dashboard's static files. They contain no cluster data and need no token, because a browser cannot send a
 * token with the first request. The page itself asks the user for a token.
 */

import { readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { FastifyReply } from 'fastify';
import Type from 'typebox';
import { orNull } from '../../../base/lib/or-null.ts';
import { ApiError } from '../../../calls/http/errors.ts';
import type { App } from './context.ts';

const INDEX = 'index.html';

/** The content security policy: load from and connect to this node only, and never evaluate text as script. */
const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "font-src 'self'",
  "img-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
  "trusted-types 'none'",
].join('; ');

const HEADERS = {
  'content-security-policy': POLICY,
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'no-referrer',
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
};
/** Every file except the index has a content hash in its name, so it can be cached indefinitely. */
const IMMUTABLE = 'public, max-age=31536000, immutable';

/** Browsers request text/html when they open a page, and API clients almost never do. */
const wantsPage = (accept: string | undefined): boolean => accept?.includes('text/html') ?? false;

export function dashboardRoutes(app: App): void {
  const page = { local: true, scope: 'anyone', isPublic: true } as const;
  let files: ReturnType<typeof readDashboard> | null = null;
  const serve = (name: string, reply: FastifyReply): FastifyReply => {
    files ??= readDashboard();
    const file = files.get(name);
    if (file === undefined) {
      const message =
        files.size === 0
          ? 'this build has no dashboard: build it with "npm run build"'
          : 'the dashboard has no such file: reload the page';
      throw new ApiError('NOT_FOUND', message);
    }
    return reply
      .headers(HEADERS)
      .header('cache-control', name === INDEX ? 'no-cache' : IMMUTABLE)
      .type(file.type)
      .send(file.content);
  };
  const hidden = { hide: true };

  app.route({
    method: 'GET',
    url: '/ui',
    config: page,
    schema: hidden,
    handler: async ({ url }, reply) =>
      // The page's URLs are relative to /ui, so that a proxy can serve it under a path prefix.
      /^[^?]*\/(\?|$)/.test(url) ? reply.redirect('../ui') : serve(INDEX, reply),
  });
  app.route({
    method: 'GET',
    url: '/ui/:file',
    config: page,
    schema: { ...hidden, params: Type.Object({ file: Type.String() }) },
    handler: async ({ params }, reply) => serve(params.file, reply),
  });

  app.addConstraintStrategy({
    name: 'page',
    storage: () => {
      const handlers = new Map();
      return { get: (key) => handlers.get(key) ?? null, set: (key, handler) => handlers.set(key, handler) };
    },
    validate: () => true,
    deriveConstraint: ({ headers }) => wantsPage(headers.accept) || undefined,
  });
  app.route({
    method: 'GET',
    url: '/',
    constraints: { page: true },
    config: page,
    schema: hidden,
    handler: async (_request, reply) => reply.header('vary', 'accept').redirect('ui'),
  });
}

const isSource = import.meta.url.endsWith('.ts');
const SHIPPED = fileURLToPath(new URL(isSource ? '../../../../dist/ui/' : './ui/', import.meta.url));

const TYPES: Readonly<Record<string, string>> = {
  html: 'text/html; charset=utf-8',
  js: 'text/javascript; charset=utf-8',
  css: 'text/css; charset=utf-8',
  woff2: 'font/woff2',
  svg: 'image/svg+xml',
};

interface DashboardFile {
  readonly content: Buffer;
  readonly type: string;
}

/**
 * Returns the files that `cli/bin/build.mjs` built, by name, or none if the dashboard was not built. They are few and
 * small, so they are kept in memory.
 */
function readDashboard(): ReadonlyMap<string, DashboardFile> {
  const files = new Map<string, DashboardFile>();
  for (const name of orNull(() => readdirSync(SHIPPED)) ?? []) {
    const type = TYPES[name.slice(name.lastIndexOf('.') + 1)];
    // Temporary files of a build in progress have another extension and are skipped.
    if (type !== undefined) files.set(name, { content: readFileSync(SHIPPED + name), type });
  }
  return files;
}
