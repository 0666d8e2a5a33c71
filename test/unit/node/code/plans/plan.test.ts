import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findServers, planBuild } from '../../../../../node/code/plans/plan.ts';
import { Project } from '../../../../../node/code/plans/project.ts';
import { planProject } from '../../../../support/detection.ts';
import { memoryFiles } from '../../../../support/memory-files.ts';

type Files = Record<string, string>;

/** Returns the commands in their order, the failure, or null. */
async function planOf(files: Files, variables = {}) {
  const plan = await planProject(new Project(memoryFiles(files), variables));
  if (!plan.ok) return plan.error;
  return plan.value && [...plan.value.builds, plan.value.serve].map((each) => each?.command).join(' ; ');
}

function table(title: string, cases: readonly (readonly [Files, string | RegExp | null, object?])[]) {
  test(title, async () => {
    for (const [files, expected, variables] of cases) {
      const actual = await planOf(files, variables);
      if (expected instanceof RegExp) assert.match(String(actual), expected, JSON.stringify(files));
      else assert.equal(actual, expected, JSON.stringify(files));
    }
  });
}

const pkg = (json: object, more: Files = {}): Files => ({ 'package.json': JSON.stringify(json), ...more });
const SCRIPTS = { scripts: { build: 'tsc', start: 'node dist' } };
const BUILD = { scripts: { build: 'vite build' } };
const TARGET = {
  'project.toml':
    '[[build.env]]\nname = "OTHER"\nvalue = "x"\n[[build.env]]\nname = "GOOGLE_FUNCTION_TARGET"\nvalue = "hi"',
};
const FRAMEWORK = { dependencies: { '@google-cloud/functions-framework': '3' } };
const GUNICORN = 'gunicorn --bind 127.0.0.1:$PORT --threads 8';
const FLASK = 'app = Flask(__name__)\n';
const DJANGO = {
  'manage.py': '',
  'shop/wsgi.py': '',
  'shop/asgi.py': '',
  'requirements.txt': 'Django\ngunicorn==23',
};
const BOOT = '<plugin><artifactId>spring-boot-maven-plugin</artifactId></plugin>';
const MAIN = 'package main\nfunc main() {}';

table('a Node project starts with its script, its framework or its main file', [
  [pkg(SCRIPTS), 'npm run build ; npm start'],
  [{ 'package.json': `\ufeff${JSON.stringify(SCRIPTS)}` }, 'npm run build ; npm start'],
  [pkg(SCRIPTS, { 'pnpm-lock.yaml': '' }), 'pnpm run build ; pnpm start'],
  [pkg(SCRIPTS, { 'pnpm-lock.yaml': '', 'package-lock.json': '' }), 'npm run build ; npm start'],
  [pkg({ scripts: { start: 'x' }, packageManager: 'pnpm@10' }), 'pnpm start'],
  [pkg({ scripts: { start: 'x' } }, { 'pnpm-workspace.yaml': '' }), 'pnpm start'],
  [pkg({ scripts: { ...SCRIPTS.scripts, 'heroku-postbuild': 'x' } }), 'npm run heroku-postbuild ; npm start'],
  [pkg({ scripts: { ...SCRIPTS.scripts, 'gcp-build': 'x' } }), 'npm run gcp-build ; npm start'],
  [
    pkg(SCRIPTS, { 'bun.lock': '' }),
    /^npx .* install --frozen-lockfile && npm run build && rm -r node_modules && npx .* --production ; npm start$/,
  ],
  [pkg({ scripts: { start: 'x' } }, { 'bun.lockb': '' }), /^npx [^&]* --production ; npm start$/],
  [pkg(SCRIPTS, { 'bun.lock': '', 'package-lock.json': '' }), 'npm run build ; npm start'],
  [pkg(SCRIPTS, { 'yarn.lock': '# yarn lockfile v1' }), 'npm run build ; npm start'],
  [pkg(SCRIPTS, { 'yarn.lock': '#\n__metadata:\n' }), /Yarn 2/],
  [pkg({ ...BUILD, dependencies: { next: '1' } }), 'npm run build ; next start'],
  [pkg({ ...BUILD, dependencies: { nuxt: '1' } }), 'npm run build ; node .output/server/index.mjs'],
  [
    pkg({ ...BUILD, devDependencies: { '@sveltejs/adapter-node': '1' } }),
    `npm run build ; PROTOCOL_HEADER=\${PROTOCOL_HEADER:-x-forwarded-proto} node build`,
  ],
  [
    pkg({ scripts: { build: 'x', start: 'astro dev' }, dependencies: { '@astrojs/node': '1' } }),
    /entry\.mjs$/,
  ],
  [pkg({ dependencies: { next: '1' } }), /neither a build nor a start script/],
  [pkg({ scripts: { start: 'vite' } }), /development server/],
  [pkg({ scripts: { start: 'vite-node a.ts' } }), 'npm start'],
  [pkg({ main: 'web.js' }, { 'web.js': 'app.listen(1)', 'index.js': 'app.listen(1)' }), 'node web.js'],
  [pkg({}, { 'server.js': '', 'app.js': 'app.listen(1)' }), 'node app.js'],
  [pkg({ main: 'a;b.js' }, { 'a;b.js': 'app.listen(1)' }), null],
  [pkg(BUILD), null],
  [{ 'index.js': '', 'project.toml': '[' }, /^project\.toml cannot be parsed/],
  [pkg({ scripts: { start: 'x' } }, { 'report.py': 'import streamlit' }), 'npm start'],
  [pkg(BUILD, { 'report.py': 'import streamlit' }), /streamlit run report\.py/],
  [{ 'package.json': '{', 'README.md': '' }, null],
]);

table("a function of Google's framework gets its target", [
  [pkg(FRAMEWORK, TARGET), 'functions-framework --target hi'],
  [
    pkg({ ...FRAMEWORK, ...SCRIPTS }, TARGET),
    'npm run build ; functions-framework --target own',
    { FUNCTION_TARGET: 'own' },
  ],
  [pkg(SCRIPTS, TARGET), 'npm run build ; npm start'],
  [
    { 'index.js': '', ...TARGET },
    /^npm add @google-cloud\/functions-framework@4 ; functions-framework --target hi$/,
  ],
  [pkg(FRAMEWORK), /FUNCTION_TARGET=NAME/, { FUNCTION_TARGET: '$(reboot)' }],
  [
    { 'main.py': '', 'requirements.txt': 'functions_framework==3.*', ...TARGET },
    'functions-framework --target hi',
  ],
  [
    { 'main.py': '@functions_framework.http\r\ndef one(r): pass' },
    'pip install functions-framework ; functions-framework --target one',
  ],
  [{ 'main.py': '', 'requirements.txt': 'functions-framework' }, /FUNCTION_TARGET=NAME/],
  [
    {
      'pom.xml':
        '<project><dependency><artifactId>functions-framework-api</artifactId></dependency><functionTarget>a.B</functionTarget></project>',
    },
    /dependency:copy .* ; java -jar target\/lib\/java-function-invoker-\S+ .*--target a\.B$/,
  ],
]);

table('a Python application runs on the server that the project declares', [
  [{ 'app.py': FLASK, 'requirements.txt': 'Flask\nGunicorn' }, `${GUNICORN} app:app`],
  [
    { 'app.py': FLASK, 'requirements.txt': 'flask # gunicorn\ngunicorn-extra' },
    `pip install gunicorn ; ${GUNICORN} app:app`,
  ],
  [
    { 'app.py': 'site = flask.Flask("a")', Pipfile: '[packages]\nwaitress = "*"' },
    'waitress-serve --listen 127.0.0.1:$PORT app:site',
  ],
  [
    { 'blog/__init__.py': 'def create_app():\n    app = Flask("a")', Pipfile: '[packages]\nwaitress = "*"' },
    `pip install gunicorn ; ${GUNICORN} 'blog:create_app()'`,
  ],
  [
    {
      'app/main.py': 'api: FastAPI = FastAPI()',
      'pyproject.toml': '[project]\ndependencies = ["fastapi[standard]"]',
    },
    'uvicorn app.main:api --port $PORT',
  ],
  [
    { 'src/a/main.py': 'app = Starlette()', 'requirements.txt': 'daphne' },
    'PYTHONPATH=src:$PYTHONPATH daphne --port $PORT a.main:app',
  ],
  [
    { 'main.py': 'app, rt = fast_app()', 'requirements.txt': 'python-fasthtml' },
    'uvicorn main:app --port $PORT',
  ],
  [
    { 'main.py': 'app = create_app()', 'requirements.txt': 'quart\nhypercorn' },
    'hypercorn --bind 127.0.0.1:$PORT main:app',
  ],
  [{ 'wsgi.py': 'app = create_app()', 'a/app.py': FLASK, 'admin.py': FLASK }, /wsgi:app$/],
  [{ 'tests/app.py': FLASK, 'test_a.py': FLASK, 'job.py': '    app = Flask("a")' }, null],
]);

table('a Django project collects its static files, if it has a place for them', [
  [DJANGO, `${GUNICORN} shop.wsgi:application`],
  [{ ...DJANGO, 'requirements.txt': 'uvicorn\ngunicorn' }, 'uvicorn shop.asgi:application --port $PORT'],
  [
    { ...DJANGO, 'shop/settings/base.py': 'if A:\n    STATIC_ROOT = 1', 'requirements.txt': '' },
    /^pip install gunicorn && { python manage\.py collectstatic --noinput \|\| echo 'warning: .* ; gunicorn/,
  ],
  [{ ...DJANGO, 'shop/settings.py': '# STATIC_ROOT = 1' }, /^gunicorn/],
  [{ ...DJANGO, 'shop/settings.py': 'STATIC_ROOT = 1' }, /^gunicorn/, { DISABLE_COLLECTSTATIC: '1' }],
  [
    { ...DJANGO, ...pkg(BUILD), 'shop/settings.py': 'STATIC_ROOT = 1' },
    /^npm run build ; { python .* ; gunicorn/,
  ],
]);

table('a compiled project is built, and its only program is started', [
  [
    { 'go.mod': '', 'go.sum': '', 'main.go': MAIN, 'cmd/tool/main.go': MAIN },
    'go build -o bin/server . ; bin/server',
  ],
  [
    {
      'go.mod': '',
      'lib.go': '',
      'gen.go': `//go:build ignore\n${MAIN}`,
      'examples/a/a.go': MAIN,
      'cmd/web/a.go': MAIN,
    },
    'go build -mod=mod -o bin/server ./cmd/web ; bin/server',
  ],
  [{ 'go.mod': '', 'vendor/a/a.go': MAIN, 'main.go': MAIN }, /^go build -o/],
  [
    { 'go.mod': 'require github.com/aws/aws-lambda-go v1.2.3\n', 'main.go': MAIN },
    /Lambda function.*-o bootstrap/,
  ],
  [{ 'Cargo.toml': '[package]\nname = "a"', 'src/main.rs': '' }, 'cargo build --release ; target/release/a'],
  [
    {
      'Cargo.toml':
        '[package]\nname = "a"\n[[bin]]\nname = "b"\npath = "src/main.rs"\n[dependencies]\nrocket = "1"',
      'src/main.rs': '',
    },
    /; ROCKET_PORT=\$PORT target\/release\/b$/,
  ],
  [
    { 'Cargo.toml': '[package]\nname = "a"\ndefault-run = "c"', 'src/main.rs': '', 'src/bin/c.rs': '' },
    /release\/c$/,
  ],
  [{ 'Cargo.toml': '[workspace]' }, /no program of its own/],
  [{ 'Cargo.toml': '[dependencies]\nlambda_http = "1"' }, /Lambda function/],
  [
    { 'pom.xml': `<project>${BOOT}</project>` },
    'mvn -B -DskipTests package ; java -Dserver.port=$PORT -jar "$(ls -S target/*.jar | head -n 1)"',
  ],
  [{ 'pom.xml': `<project><packaging>war</packaging>${BOOT}</project>` }, /\*\.war/],
  [{ 'pom.xml': '' }, null],
  [{ 'build.gradle.kts': '' }, /build\.gradle\.kts needs a --build/],
]);

table('an ambiguous project gets its candidates as flags', [
  [
    { 'go.mod': '', 'go.sum': '', 'cmd/a/main.go': MAIN, 'cmd/b/main.go': MAIN },
    /several ways.*\n.* --build 'go build -o bin\/server \.\/cmd\/a' --serve bin\/server +\(from cmd\/a\/main\.go\)\n.*cmd\/b/,
  ],
  [
    { ...DJANGO, ...pkg({ scripts: { start: 'x' } }) },
    / --serve 'npm start' +\(from scripts\.start in package\.json\)\n.*shop\/wsgi\.py\)$/m,
  ],
  [{ 'app.py': FLASK, 'main.py': FLASK }, /app:app.*\n.*main:app/],
  [
    { 'Cargo.toml': '[package]\nname = "a"', 'src/main.rs': '', 'src/bin/b/main.rs': '' },
    /release\/a.*\n.*release\/b/,
  ],
]);

test('a plan names what it leaves to the user', async () => {
  const notesOf = async (files: Files) => {
    const plan = await planProject(new Project(memoryFiles(files)));
    return plan.ok ? plan.value?.remarks.join('\n') : assert.fail();
  };
  assert.equal(await notesOf(pkg({ ...SCRIPTS, engines: { node: '>=18' } })), '');
  assert.match(
    (await notesOf(pkg({ ...SCRIPTS, engines: { node: '18.x' } }))) ?? '',
    /engines\.node.*--runtime/,
  );
  assert.match(
    (await notesOf({ ...DJANGO, 'render.yaml': '', Dockerfile: '' })) ?? '',
    /--release.*\nnot read: render\.yaml, Dockerfile;/,
  );
});

const UVICORN = { 'requirements.txt': 'uvicorn' };
const FACTORY = 'def create_app():\n  return Flask(1)';

table('of several applications the outer one is served, or the candidates can be pasted into a shell', [
  [{ ...UVICORN, 'main.py': 'admin = FastAPI()\napp = FastAPI()' }, 'uvicorn main:app --port $PORT'],
  [{ ...UVICORN, 'main.py': 'api = FastAPI()\napp = Celery(name)' }, 'uvicorn main:api --port $PORT'],
  [{ ...UVICORN, 'main.py': 'a = FastAPI()\nb = FastAPI()' }, /several ways.*main:a .*main:b /s],
  [
    { ...UVICORN, 'main.py': 'api = FastAPI()\napp = Cors(\n  api)' },
    /uvicorn main:api .*uvicorn main:app /s,
  ],
  [{ 'app.py': FACTORY, 'wsgi.py': 'app = create_app()' }, `pip install gunicorn ; ${GUNICORN} wsgi:app`],
  [{ 'app.py': FACTORY, 'main.py': FACTORY }, /8 '\\''app:create_app\(\)'\\''' +\(from app\.py\)/],
]);

table('included requirements declare a server, and the main file may be a relative path', [
  [
    {
      ...DJANGO,
      'requirements.txt': '-r r/prod.txt',
      'r/prod.txt': '-r base.txt',
      'r/base.txt': 'daphne\n-r prod.txt',
    },
    'daphne --port $PORT shop.asgi:application',
  ],
  [pkg({ main: './srv.js' }, { 'srv.js': 'app.listen(1)' }), 'node srv.js'],
]);

test("a Procfile's commands get a build, unless the bundle has its result", async () => {
  for (const [files, command, expected] of [
    [{ 'go.mod': '', 'go.sum': '', 'run.sh': '' }, './run.sh', 'go build -o bin/ ./...'],
    [{ 'go.mod': '', api: '' }, './api --port $PORT', ''],
    [{ 'Cargo.toml': '' }, 'target/release/a', 'cargo build --release'],
    [{ 'Cargo.toml': '', 'pom.xml': '', 'target/a.jar': '' }, 'java -jar target/*.jar', ''],
    [{ 'pom.xml': '' }, 'java -jar target/a.jar', 'mvn -B -DskipTests package'],
    [pkg(BUILD, { 'a.js': '' }), 'node a.js', 'npm run build'],
    [pkg(BUILD, { 'dist/a.js': '' }), 'npm start', ''],
    [pkg({ scripts: { build: 'node build/b.js' } }, { 'build/b.js': '' }), 'npm start', 'npm run build'],
    [{ Pipfile: '[dev-packages]\ngunicorn = "*"' }, 'gunicorn a:b', 'pip install gunicorn'],
    [{ 'settings.py': 'STATIC_ROOT = 1' }, 'gunicorn', ''],
    [
      { ...DJANGO, 'settings.py': 'STATIC_ROOT = 1' },
      'gunicorn',
      '{ python manage.py collectstatic --noinput',
    ],
  ] as const) {
    const { builds } = await planBuild(new Project(memoryFiles(files)), [command]);
    assert.equal(builds.map((each) => each.command.split(' ||')[0]).join(), expected, JSON.stringify(files));
  }
});

const SHOP = { 'go.mod': 'module example.com/my-shop/v2', 'go.sum': '' };
table('a Go program gets its own name if its variables begin with that', [
  [
    { ...SHOP, 'a.go': MAIN },
    'go build -o bin/server . && ln -sf server bin/my-shop ; [ bin/my-shop -ef bin/server ] && exec bin/my-shop; exec bin/server',
    { MY_SHOP_DB: '' },
  ],
  [{ ...SHOP, 'cmd/web/a.go': MAIN }, /exec bin\/web;/, { WEB_DB: '' }],
  [{ ...SHOP, 'cmd/web/a.go': MAIN }, /; bin\/server$/, { WEBS: '' }],
  [{ ...SHOP, 'cmd/web/a.go': MAIN }, /; bin\/server$/, { WEB_DB: '', SERVER_DB: '' }],
  [{ ...SHOP, 'cmd/web/a.go': MAIN, 'bin/web': '' }, /; bin\/server$/, { WEB_DB: '' }],
  [{ ...SHOP, 'cmd/web/a.go': MAIN, 'bin/web/a': '' }, /; bin\/server$/, { WEB_DB: '' }],
]);

table('a template of a Go program is no candidate', [
  [
    { ...SHOP, 'cmd/web/a.go': MAIN, 'cli/a.go': `package cli\nconst text = \`${MAIN}\`` },
    'go build -o bin/server ./cmd/web ; bin/server',
  ],
]);

const published = (scripts: object, more: Files = {}, files = ['./dist/**']): Files =>
  pkg({ files, scripts: { ...SCRIPTS.scripts, ...scripts } }, { 'dist/index.js': '', ...more });
const REBUILT = 'npm run build ; npm start';
table('a published package is not built without its sources', [
  [published({}), 'npm start'],
  [published({ build: 'rimraf dist && vite build', start: 'yarn build && node dist' }), 'node dist'],
  [published({ start: 'yarn build && node dist' }, { 'src/a.ts': '' }), REBUILT],
  [published({}, { 'tsconfig.json': '' }), REBUILT],
  [published({ build: 'tsup' }, { 'tsup.config.json': '' }), REBUILT],
  [
    pkg({ files: ['lib'], tsup: {}, scripts: { ...SCRIPTS.scripts, build: 'tsup' } }, { 'lib/a.ts': '' }),
    REBUILT,
  ],
  [published({}, {}, []), REBUILT],
  [published({ prebuild: 'make' }), REBUILT],
  [published({ 'gcp-build': 'make' }), 'npm run gcp-build ; npm start'],
  ...['make && tsc', 'tsc -p dist', 'tsc -b build', 'tsc || make'].map(
    (build) => [published({ build }), REBUILT] as const,
  ),
]);

test('the start script of a desktop application is no server', async () => {
  const files = memoryFiles({ 'package.json': '{"scripts": {"start": "electron ."}}' });
  assert.deepEqual((await findServers(new Project(files))).servers, []);
});
