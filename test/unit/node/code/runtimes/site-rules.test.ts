import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkForeignRules } from '../../../../../node/code/runtimes/static/foreign-rules.ts';
import { memoryFiles } from '../../../../support/memory-files.ts';

type Files = Record<string, string | Buffer>;

const SITE = {
  '.well-known/security.txt': '',
  'index.html': '',
  'staff/plan.pdf': '',
  'draft.html': '',
  'manifest.json': '',
};
const BASIC_AUTH = '/*\n  Basic-Auth: ann:secret';
const DENY = "new Response('no', { status: 401 })";

const mayBePublic = async (files: Files, directory = '.'): Promise<boolean> =>
  (await checkForeignRules(memoryFiles(files), { static: directory }, false)).access === undefined;

const warningsOf = (files: Files, directory?: string) =>
  checkForeignRules(memoryFiles(files), directory ? { static: directory } : {}, false);

const redirect = (from: string, more: string): string =>
  `[[redirects]]\n  from = "${from}"\n  to = "/"\n  ${more}\n`;

/** Each file with texts that demand a login, and with texts that do not. */
const CASES: Readonly<Record<string, { readonly closed: string[]; readonly open: string[] }>> = {
  _headers: {
    closed: [BASIC_AUTH, '/a\n\tbasic-auth:a:b'],
    open: ['/*\n  # Basic-Auth: a:b\n  Access-Control-Allow-Headers: Basic-Auth'],
  },
  _redirects: {
    closed: ['/a/* 200! Role=admin', '/a /b 200 role=admin'],
    open: ['/* /index.html 200', '/wp-admin/* / 404!', '/a role=:role /b 301'],
  },
  'netlify.toml': {
    closed: [
      '[headers.values]\n  Basic-Auth = "a:b"',
      redirect('/a', 'conditions = {Role = ["admin"]}'),
      '[[plugins]]\n  package = "netlify-plugin-password-protection"',
    ],
    open: [
      redirect('/old', 'status = 404\nforce = true'),
      '[[plugins]]\npackage = "@netlify/plugin-lighthouse"',
    ],
  },
  'staff/.htaccess': {
    closed: ['AuthType Basic', '<Files a>\nRequire valid-user\n</Files>'],
    open: ['# AuthType Basic\nRequire all granted', 'AuthType None', '<Files .env>\nDeny from all\n</Files>'],
  },
  '.htpasswd': { closed: ['ann:hash'], open: ['', '# user:hash'] },
  'Staticfile.auth': { closed: ['ann:hash'], open: [] },
  AUTH: { closed: ['ann:secret'], open: [] },
  '.htaccess': {
    closed: [
      'Require ip 10.0.0.0/8',
      '<Files plan.pdf>\n  Require all denied\n</Files>',
      '<Files "*.pdf">\n<IfModule a>\nDeny from all\n</IfModule>\n</Files>',
      '<FilesMatch "\\.(docx?|pdf)$">\nRequire local\n</FilesMatch>',
      '<Files .env>\nDeny from all\n</Files>\nDeny from all',
      '<Limit GET POST>\nRequire ip 10.1\n</Limit>',
    ],
    open: [
      '<Files report.pdf>\nRequire all denied\n</Files>',
      '<FilesMatch "\\.(inc|make|po|sh|.*sql|tpl(\\.php)?|yml)(~|\\.bak|\\.orig)?$|^(\\.(?!well-known).*|Entries.*|composer\\.(json|lock))$|^#.*#$">\nRequire all denied\n</FilesMatch>',
      '<FilesMatch "^\\.">\nRequire all denied\n</FilesMatch>',
      '<FilesMatch "(^#.*#|\\.(bak|conf|in[ci]|sh|sql|sw[op])|~)$">\nRequire all denied\n</FilesMatch>',
      '<LimitExcept GET HEAD>\nDeny from all\n</LimitExcept>',
      '<Limit GET POST>\norder deny,allow\ndeny from all\nallow from all\n</Limit>',
      '<RequireAll>\nRequire all granted\nRequire not ip 10.1\n</RequireAll>',
    ],
  },
  'nginx.conf': {
    closed: [
      'server { auth_basic "Staff"; }',
      'server {\n location /api { proxy_pass http://a; }\n allow 10.0.0.0/8;\n deny  all;\n}',
      'location /staff/\n{\n  auth_basic Staff; # for now\n}',
      'location = /draft.html { deny all; }',
      'location ~* \\.(PDF|zip)$ { deny all; }',
      'location ~ ^/(staff|board)/ { auth_request /check; }',
    ],
    open: [
      'location /api { auth_basic "Staff"; }',
      'location /api\n{\n  deny all;\n}',
      'location ~ /\\. { deny all; }\nlocation ~ /\\.(?!well-known).* { deny all; }',
      'location ~* /staff/.*\\.php$ { deny all; }',
      'location ~ "^/[a-f]{8}$" { deny all; }',
      'server {\n # auth_basic "Staff";\n auth_basic off; # deny all;\n deny 10.0.0.1;\n}',
      'location / { limit_except GET { deny all; } }',
    ],
  },
  Caddyfile: {
    closed: [
      ':{$PORT} {\n\tbasic_auth {\n\t\tann hash\n\t}\n}',
      'basicauth /staff/* {\nann hash\n}',
      'handle_path /staff* {\nbasic_auth bcrypt {\n}\n}',
    ],
    open: ['basic_auth /api/* {\nann hash\n}', 'handle /api/* {\nbasic_auth {\n}\n}', '# basic_auth {\n# }'],
  },
  'web.config': {
    closed: [
      '<configuration><system.web><authorization>\n<deny\n users="?" /></authorization></system.web></configuration>',
      '<location path="Staff" allowOverride="false"><add accessType="Deny" users="?"/></location>',
    ],
    open: [
      '<!--\n<deny users="?" />\n--><allow users="*" />',
      '<location path="api"><deny users="?" /></location>',
    ],
  },
  'app.yaml': {
    closed: [
      'runtime: go\nhandlers:\n- url: /a\n  static_dir: staff\n  login: admin',
      'runtime: go\nhandlers:\n  - login: "required"\n    url: /.*\n    script: auto',
    ],
    open: [
      'runtime: go\nhandlers:\n- url: /cron/.*\n  script: auto\n  login: admin\n- url: /\n  static_dir: .',
      'runtime: go\nhandlers:\n- url: /\n  static_dir: .\n  login: optional\n  # login: admin',
    ],
  },
  'routes.json': {
    closed: ['{"routes": [{"route": "/staff/*", "allowedRoles": ["authenticated"]}]}'],
    open: [
      '{"routes": [{"route": "/api/*", "allowedRoles": ["admin"]}]}',
      '{"routes": [{"route": "/*", "allowedRoles": ["anonymous"]}]}',
    ],
  },
  'static.json': { closed: ['{"basic_auth": true}'], open: ['{"basic_auth": false}'] },
  'middleware.js': {
    closed: [
      DENY,
      "new Response('', { status: 403 })",
      "Response.redirect(new URL('/login', request.url))",
      'export { default } from "./lib/a.js"',
      `${DENY}; export const config = { matcher: ['/api/a', '/staff'] }`,
    ],
    open: [
      `  // ${DENY}`,
      "Response.redirect(new URL('/en', request.url))",
      'const reply = { status: 401 }',
      `${DENY}; export const config = { matcher: '/api/:path*' }`,
    ],
  },
  'functions/_middleware.ts': {
    closed: [
      `onRequest = () => ${DENY}`,
      'import plugin from "@cloudflare/pages-plugin-cloudflare-access";\nexport const onRequest = plugin()',
      'export * from "../lib/a.js"',
      "onRequest = () => new Response('<input type=password>')",
      'onRequest = ({ env }) => check(env.CFP_PASSWORD)',
    ],
    open: [
      'import { authors } from "./authors.js";\nonRequest = (c) => c.next()',
      "onRequest = () => headers.set('Access-Control-Allow-Headers', 'Authorization')",
    ],
  },
  '_worker.js': {
    closed: [
      `${DENY};\nenv.ASSETS.fetch(request)`,
      'import { a } from "hono/basic-auth";\nc.env.ASSETS.fetch(b)',
      "headers.set('WWW-Authenticate', 'Basic')",
    ],
    open: [DENY, "env.ASSETS.fetch(request); new Response('', { status: 403 })"],
  },
  'netlify/edge-functions/auth/index.ts': { closed: [`context.next();\n${DENY}`], open: [DENY] },
  '_headers.bak': { closed: [], open: [BASIC_AUTH] },
  '.git/.htaccess': { closed: [], open: ['AuthType Basic'] },
};

for (const [name, { closed, open }] of Object.entries(CASES))
  test(`a site with ${name} can be public only if that file demands no login`, async () => {
    for (const text of closed) assert.equal(await mayBePublic({ ...SITE, [name]: text }), false, text);
    for (const text of open) assert.equal(await mayBePublic({ ...SITE, [name]: text }), true, text);
  });

test('a rule is found as editors save it', async () => {
  for (const [name, _headers] of Object.entries({
    CRLF: BASIC_AUTH.replace('\n', '\r\n'),
    CR: BASIC_AUTH.replace('\n', '\r'),
    'non-breaking spaces': BASIC_AUTH.replaceAll(' ', '\u00a0'),
    'UTF-16': Buffer.from(`\ufeff${BASIC_AUTH}`, 'utf16le'),
    'Windows-1252': Buffer.from(`# café\n${BASIC_AUTH}`, 'latin1'),
    'across two slices': `${'\n'.repeat(128 * 1024 - 10)}${BASIC_AUTH}`,
    'after many others': `${'/a\n  A: b\n'.repeat(15_000)}${BASIC_AUTH}`,
  }))
    assert.equal(await mayBePublic({ _headers }), false, name);
});

test('rules count inside the site and above it, but not beside it', async () => {
  for (const [path, expected] of Object.entries({
    _headers: false,
    'web/_headers': false,
    'web/out/_headers': false,
    'web/src/_headers': true,
  }))
    assert.equal(await mayBePublic({ [path]: BASIC_AUTH }, 'web/out'), expected, path);
});

test("a deploy names each file of another host once, and none of the site's own", async () => {
  const named = ['netlify.toml', 'dist/_redirects.gz', 'dist/Dockerfile', 'dist/a/web.config'];
  const others = ['Dockerfile', 'fsched.json', 'dist/Procfile', 'dist/routes.json', 'dist/a/nginx.conf'];
  const files = Object.fromEntries([...named, ...others].map((name) => [name, '']));
  const { access = '', unread = '' } = await warningsOf({ ...files, 'dist/_headers': BASIC_AUTH }, 'dist');
  assert.match(access, /dist\/_headers/);
  assert.deepEqual(/: (.*);/.exec(unread)?.[1]?.split(', '), named);
});

test('a long list of files is cut', async () => {
  const files = Object.fromEntries(Array.from({ length: 12 }, (_, at) => [`${at}/.htaccess`, '']));
  assert.match(String((await warningsOf(files, '.')).unread), / 9\/\.htaccess and 2 more/);
});

test("other hosts' rules matter only to a site", async () => {
  assert.deepEqual(await warningsOf({ _headers: BASIC_AUTH }), {});
  assert.deepEqual(await warningsOf(SITE, '.'), {});
});

test("a project's middleware guards a site in one of its directories", async () => {
  const code = `export const onRequest = (context) => context.next() ?? ${DENY}`;
  for (const path of ['middleware.ts', 'functions/a/_middleware.js', 'netlify/edge-functions/a/index.ts'])
    assert.equal(await mayBePublic({ 'out/a/index.html': '', [path]: code }, 'out'), false, path);
});

test("a subdirectory's middleware counts only if it covers a page", async () => {
  const isOpen = async (scope: string, awaitsBuild: boolean) => {
    const files = {
      'out/staff.html': '',
      [`functions/${scope}/_middleware.js`]: `onRequest = () => ${DENY}`,
    };
    return (await checkForeignRules(memoryFiles(files), { static: 'out' }, awaitsBuild)).access === undefined;
  };
  assert.equal(await isOpen('staff', false), false);
  assert.equal(await isOpen('[name]', false), false);
  assert.equal(await isOpen('hooks', false), true);
  assert.equal(await isOpen('hooks', true), false, 'the build may make such pages');
  assert.equal(await isOpen('api', true), true);
});

test("a web server's rules count above a site, also if a build has yet to write it", async () => {
  for (const path of ['nginx.conf', 'nginx/conf.d/default.conf']) {
    const files = memoryFiles({ [path]: 'server { auth_basic "Staff"; }' });
    assert.ok((await checkForeignRules(files, { static: 'out' }, true)).access, path);
  }
});
