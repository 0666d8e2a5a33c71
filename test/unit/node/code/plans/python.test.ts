/** The Python rules return every plausible way to start a project, each with its grade. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Finding } from '../../../../../node/code/plans/finding.ts';
import { Project } from '../../../../../node/code/plans/project.ts';
import { django, pythonApplication } from '../../../../../node/code/plans/python.ts';
import { memoryFiles } from '../../../../support/memory-files.ts';

type Files = Record<string, string>;

async function findingsOf(files: Files, variables = {}): Promise<Finding[]> {
  const project = new Project(memoryFiles({ 'requirements.txt': 'uvicorn\ngunicorn', ...files }), variables);
  return [...(await django(project)), ...(await pythonApplication(project))];
}

function lineOf({ serve, port, doubt, rank, isRepair }: Finding): string {
  const names = [doubt && 'offer', rank, isRepair && 'repair'].filter(Boolean);
  const command = serve?.command.replace(' --bind 127.0.0.1:$PORT --threads 8', '');
  return `${names.join(' ') || 'plain'}: ${command}${port ? ` (port ${port})` : ''}`;
}

function check(title: string, files: Files, expected: readonly string[], variables = {}): void {
  test(title, async () => assert.deepEqual((await findingsOf(files, variables)).map(lineOf), expected));
}

const FLASK = 'from flask import Flask\napp = Flask(__name__)\n';
const API = 'app = FastAPI()\n';
const GUARD = 'if __name__ == "__main__":\n';
const SERVER = 'from aiohttp import web\ndef main():\n  web.run_app(make(), port=options.port)\n';
const TOOL = { 'pyproject.toml': '[project]\nname = "shop"\n[project.scripts]\nshop = "shop.cli:main"' };

check('a console script that starts a server is the fallback', { ...TOOL, 'shop/cli.py': SERVER }, [
  'fallback: shop',
]);
check('a console script without a server is only offered', { ...TOOL, 'shop/cli.py': 'print(1)' }, [
  'offer: shop',
]);
check(
  'a console script that turns on a debugger is left out',
  { ...TOOL, 'shop/cli.py': 'import flask\ndef main():\n  app.run(debug=True)' },
  [],
);
check('a console script without its module is left out', TOOL, []);
check(
  'a console script is offered before deeper applications',
  {
    ...TOOL,
    'shop/cli.py': 'from . import web',
    'shop/web.py': SERVER,
    'app.py': FLASK,
    'a/b/app.py': FLASK,
  },
  ['plain: gunicorn app:app', 'offer: shop', 'offer: gunicorn a.b.app:app'],
);
check('a console script stands for its module', { ...TOOL, 'shop/cli.py': `${SERVER}${GUARD}  main()` }, [
  'fallback: shop',
]);
check(
  "Poetry's script in a subdirectory runs there",
  {
    'api/pyproject.toml': '[tool.poetry]\nname = "a"\n[tool.poetry.scripts]\nup = "a.cli:main"',
    'api/src/a/cli.py': SERVER,
  },
  ['fallback: cd api && up'],
);
for (const [manifest, text] of Object.entries({
  'setup.py': 'setup(entry_points={"console_scripts": ["shop=shop.cli:main"], "other": ["b=shop.cli:b"]})',
  'setup.cfg': '[options.entry_points]\nconsole_scripts =\n  shop = shop.cli:main\nother =\n  b = shop.cli:b',
}))
  check(`Python calls the console script of ${manifest}`, { [manifest]: text, 'shop/cli.py': SERVER }, [
    "fallback: python -c 'from shop.cli import main; raise SystemExit(main())'",
  ]);

check(
  'a script that sets up the application is offered beside it',
  {
    'shop/__init__.py': FLASK,
    'shop/main.py': 'from . import app\ndef main():\n  app.run(port=options.port)',
    'shop/admin/views.py': FLASK,
    'shop.py': `from shop.main import main\n${GUARD}  main()`,
  },
  ['plain: gunicorn shop:app', 'offer: python shop.py', 'offer: gunicorn shop.admin.views:app'],
);
check(
  'factories are offered last, if they return something',
  {
    'main.py': API,
    'a.py': 'def make():\n  return FastAPI()',
    'b.py': 'def main():\n  a = FastAPI()\n  go(a)',
    'c/d.py': API,
  },
  [
    'plain: uvicorn main:app --port $PORT',
    'offer: uvicorn c.d:app --port $PORT',
    'offer: uvicorn a:make --factory --port $PORT',
  ],
);
check(
  'the nearest of the deep applications is the fallback',
  { 'a/b/c/d/app.py': FLASK, 'a/b/c/d/e/app.py': FLASK },
  ['fallback: gunicorn a.b.c.d.app:app', 'offer: gunicorn a.b.c.d.e.app:app'],
);
check('any framework may fill wsgi.py', { 'wsgi.py': 'application = falcon.App()' }, [
  'fallback: gunicorn wsgi:application',
]);
check('asgi.py may import its application', { 'asgi.py': 'from a import b, app' }, [
  'fallback: uvicorn asgi:app --port $PORT',
]);
check('a manage.py need not be of Django', { 'manage.py': '', 'app.py': FLASK }, [
  'fallback: gunicorn app:app',
]);
const OF_FLASK = { 'manage.py': 'from flask.cli import FlaskGroup', 'wsgi.py': FLASK };
check("Flask's manage.py does not make wsgi.py Django's", OF_FLASK, ['fallback: gunicorn wsgi:app']);
test("a Flask project keeps the object that Django's rule finds, without Django's advice", async () => {
  const [first] = await findingsOf({ ...OF_FLASK, 'wsgi.py': `${FLASK}application = wrap(app)` });
  assert.equal(first && lineOf(first), 'plain: gunicorn wsgi:application');
  assert.deepEqual(first?.remarks, []);
});

check('a package runs as a module', { 'a/__init__.py': '', 'a/__main__.py': SERVER }, [
  'fallback: python -m a',
]);
check('a package in src runs as a module', { 'src/a/__main__.py': `from . import b\n${SERVER}` }, [
  'fallback: PYTHONPATH=src:$PYTHONPATH python -m a',
]);
check('a script outside a package runs as a file', { 'a/up.py': SERVER + GUARD }, [
  'fallback: python a/up.py',
]);
check('a script runs beside its siblings', { 'a/up.py': `import b\n${SERVER}${GUARD}`, 'a/b.py': '' }, [
  'fallback: cd a && python up.py',
]);
check(
  'a script that imports from the top runs as a module',
  { 'a/up.py': `import b\n${SERVER}${GUARD}`, 'b.py': '' },
  ['fallback: python -m a.up'],
);
check(
  'a script that only imports a server is no fallback',
  { 'seed.py': `import lib\n${GUARD}`, 'lib.py': SERVER },
  ['offer: python seed.py'],
);
check(
  "an import does not run the other module's main part",
  { 'seed.py': `import app\n${GUARD}`, 'app.py': `${FLASK}${GUARD}  app.run()` },
  ['plain: gunicorn app:app', 'offer: python app.py (port 5000)'],
);
check('a debugger is never offered', { 'app.py': `${FLASK}${GUARD}  app.run(debug=True)` }, [
  'plain: gunicorn app:app',
]);
check(
  'a server of files is no fallback',
  { 'serve.py': 'import http.server\nHTTPServer(a, SimpleHTTPRequestHandler).serve_forever()' },
  ['offer: python serve.py'],
);
check('a call without a web library is no server', { 'main.py': 'import os\napp.run()' }, []);
check(
  'comments and docstrings start nothing',
  { 'main.py': 'import flask\n# app.run()\n"""\napp.run()\n"""' },
  [],
);

const RUN = 'import flask\napp.run(port=chosen)\n';
for (const [title, text, expected, variables] of [
  ['an option', `${RUN}parser.add_argument("-p",\n "--port")`, 'python run.py --port=$PORT'],
  ["Tornado's option", `${RUN}define('port', default=1)`, 'python run.py --port=$PORT'],
  [
    'a subcommand',
    `${RUN}p = s.add_parser("serve")\np.add_argument("--port")`,
    'python run.py serve --port=$PORT',
  ],
  [
    "click's subcommand",
    `${RUN}@cli.command()\n@click.option("--port")\ndef web(): pass`,
    'python run.py web --port=$PORT',
  ],
  [
    "click's only command",
    `${RUN}@click.command()\n@click.option("--port")\ndef web(): pass`,
    'python run.py --port=$PORT',
  ],
  ['no other subcommand', `${RUN}p = s.add_parser("dump")\np.add_argument("--port")`, 'python run.py'],
  ['PORT', 'import flask\napp.run(port=8000 + os.getenv("PORT"))', 'python run.py'],
  ['a general variable', `${RUN}os.environ["HTTP_PORT"]`, 'HTTP_PORT=$PORT python run.py'],
  ["the project's variable", `${RUN}os.getenv("SHOP_PORT")`, 'SHOP_PORT=$PORT python run.py'],
  ["the user's value", `${RUN}os.getenv("SHOP_PORT")`, 'python run.py (port 18000)', { SHOP_PORT: '18000' }],
  [
    'no variable of a service or request',
    `${RUN}os.getenv("DB_PORT")\nenviron["SERVER_PORT"]`,
    'python run.py',
  ],
  ['a number', 'import flask\napp.run(host="::", port=5001)', 'python run.py (port 5001)'],
  ['no number that is too large', 'import flask\napp.run(port=65536)', 'python run.py'],
  [
    'a constant',
    'import http.server\nPORT = 9000\nHTTPServer(("", PORT), H).serve_forever()',
    'python run.py (port 9000)',
  ],
  ["the library's default", 'import gradio as gr\ndemo.launch()', 'python run.py (port 7860)'],
] as const)
  check(
    `a script's port follows from ${title}`,
    { 'run.py': text, 'pyproject.toml': '[project]\nname = "shop-web"' },
    [`fallback: ${expected}`],
    variables,
  );

const SIBLING = {
  'server/main.py': `from helpers import load\n${API}`,
  'server/helpers.py': 'def load(): pass',
};
const ENTERED = 'cd server && uvicorn main:app --port $PORT';
const USUAL = 'plain: uvicorn server.main:app --port $PORT';
const withMain = (text: string): Files => ({ ...SIBLING, 'server/main.py': `${text}\n${API}` });

check('an application that imports its siblings runs in their directory', SIBLING, [`repair: ${ENTERED}`]);
check('an attribute shows that a module is the sibling', withMain('import helpers\nhelpers.load()'), [
  `repair: ${ENTERED}`,
]);
check(
  'it stays at the top if it names files there',
  { ...withMain('from helpers import load\nload("client/dist/index.html")'), 'client/a.js': '' },
  ['repair: python -m uvicorn main:app --port $PORT --app-dir server'],
);
check(
  'it stays at the top if it imports modules there',
  { ...SIBLING, 'server/main.py': `import shared\nfrom helpers import load\n${FLASK}`, 'shared.py': '' },
  ['repair: gunicorn main:app --pythonpath server'],
);
check(
  'a package in a subdirectory is imported from there',
  { 'backend/app/main.py': `from app.core import db\n${API}`, 'backend/app/core/db.py': '' },
  ['repair: cd backend && uvicorn app.main:app --port $PORT'],
);
check(
  "the repair of a factory's command stays secondary",
  { ...SIBLING, 'server/main.py': 'from helpers import load\ndef make():\n  return Flask(1)' },
  ["secondary repair: cd server && gunicorn 'main:make()'"],
);
check(
  'a package that imports its own modules by bare name keeps its name',
  { 'shop/__init__.py': `from helpers import load\n${FLASK}`, 'shop/helpers.py': 'def load(): pass' },
  ['repair: gunicorn shop:app --pythonpath shop'],
);
check('src may be the package', { 'src/__init__.py': FLASK }, [
  'plain: PYTHONPATH=src:$PYTHONPATH gunicorn src:app',
]);
check('a repair does not settle an ambiguity', { ...SIBLING, 'web/app.py': FLASK }, [
  `plain: ${ENTERED}`,
  'plain: gunicorn web.app:app',
]);
for (const [title, files, variables] of [
  ['the import is optional', withMain('try:\n  from helpers import load\nexcept: pass')],
  ['the sibling lacks the name', withMain('from helpers import other')],
  ['the module changes the path', withMain('sys.path.append(here)\nfrom helpers import load')],
  ['its package changes the path', { 'server/__init__.py': 'sys.path.append(here)' }],
  ['a profile changes the path', { '.profile': 'export PYTHONPATH=server' }],
  ['a variable changes the path', {}, { PYTHONPATH: 'server' }],
  ['the directory is a project', { 'server/pyproject.toml': '[project]\nname = "a"' }],
] as const)
  check(
    `the usual command stays if ${title}`,
    { ...SIBLING, ...files },
    [USUAL, `offer: ${ENTERED}`],
    variables,
  );
for (const [title, files] of [
  ['the top directory has the module', { 'helpers.py': '' }],
  ['a dependency has its name', { 'requirements.txt': 'uvicorn\npython-helpers' }],
  [
    'a standard module has its name',
    { ...withMain('from json import dumps'), 'server/json.py': 'def dumps(): pass' },
  ],
  ['the module also has relative imports', withMain('from . import a\nfrom helpers import load')],
] as const)
  check(`only the usual command is listed if ${title}`, { ...SIBLING, ...files }, [USUAL]);

const SETTINGS = 'import django\nos.environ.setdefault("DJANGO_SETTINGS_MODULE", "shop.settings")\n';
const djangoIn = (root: string): Files => ({
  'requirements.txt': 'gunicorn',
  [`${root}manage.py`]: SETTINGS,
  [`${root}shop/settings.py`]: 'STATIC_ROOT = 1',
  [`${root}shop/wsgi.py`]: `${SETTINGS}application = get_wsgi_application()`,
  [`${root}shop/asgi.py`]: `${SETTINGS}application = get_asgi_application()`,
});

check("Django's entry point beside the settings comes first", { 'old/wsgi.py': '', ...djangoIn('') }, [
  'plain: gunicorn shop.wsgi:application',
  'plain: gunicorn old.wsgi:application',
  'offer: uvicorn shop.asgi:application --port $PORT',
]);
check(
  "Django's asgi.py alone is the fallback",
  { 'requirements.txt': '', 'manage.py': '', 'a/asgi.py': '' },
  ['fallback: uvicorn a.asgi:application --port $PORT'],
);
check('Django runs in the directory of its manage.py', djangoIn('site/'), [
  'repair: cd site && gunicorn shop.wsgi:application',
  'offer: cd site && uvicorn shop.asgi:application --port $PORT',
]);

test("Django's other commands run in that directory too", async () => {
  const [{ build, remarks } = {}] = await findingsOf(djangoIn('site/'));
  assert.match(build?.command ?? '', /^\{ \(cd site && python manage\.py collectstatic --noinput\) \|\|/);
  assert.match(remarks?.[0]?.text ?? '', /--release 'cd site && python manage\.py migrate'/);
});

test("Django's admin gets a note if nothing serves its style sheets", async () => {
  const hasNote = async (settings: string, requirements: string) => {
    const files = {
      ...djangoIn('site/'),
      'site/shop/settings.py': settings,
      'requirements.txt': requirements,
    };
    return (await findingsOf(files))[0]?.remarks?.some(({ text }) => text.includes('WhiteNoise'));
  };
  assert.equal(await hasNote("APPS = [\n  'django.contrib.admin',", 'django'), true);
  assert.equal(await hasNote("# 'django.contrib.admin',", 'django'), false);
  assert.equal(await hasNote("'django.contrib.admin',", 'WhiteNoise'), false);
});

test("another directory's settings cause no collectstatic", async () => {
  const files = { ...djangoIn('site/'), 'site/shop/settings.py': '', 'old/settings.py': 'STATIC_ROOT = 1' };
  const [{ build } = assert.fail()] = await findingsOf(files);
  assert.equal(build, undefined);
});

test('a finding names its evidence', async () => {
  const findings = await findingsOf({
    ...SIBLING,
    ...TOOL,
    'shop/cli.py': SERVER,
    'run.py': 'import shop.cli',
  });
  assert.deepEqual(
    findings.map(({ serve }) => serve?.source),
    [
      'server/main.py, which imports helpers from server/',
      'the console script shop in pyproject.toml',
      'run.py, which imports the server in shop/cli.py',
    ],
  );
});

test('a large project gets a short list from a bounded number of files', async () => {
  const many = Array.from({ length: 600 }, (_, n) => [
    `a/m${n}.py`,
    `import a.m${n + 1}\n${FLASK}${GUARD}  app.run()`,
  ]);
  const files = memoryFiles({ 'app.py': FLASK, ...Object.fromEntries(many) });
  const read = new Set<string>();
  const findings = await pythonApplication(
    new Project({ ...files, read: (path, limit) => read.add(path) && files.read(path, limit) }),
  );
  assert.equal(findings.length, 9);
  assert.ok(read.size < 450, `${read.size} files were read`);
});

check(
  'a subproject whose package has the name of its directory starts from there',
  {
    'shop/pyproject.toml':
      '[project]\nname = "shop"\ndependencies = ["uvicorn"]\n[build-system]\nrequires = ["hatchling"]',
    'shop/shop/__init__.py': '',
    'shop/shop/models.py': 'class Order: pass',
    'shop/shop/app.py': `from shop.models import Order\n${API}`,
  },
  ['repair: cd shop && uvicorn shop.app:app --port $PORT'],
);

test('a Django project without wsgi.py is offered with the settings of manage.py', async () => {
  const manage = 'os.environ.setdefault("DJANGO_SETTINGS_MODULE", "shop.settings")';
  assert.match(
    (await findingsOf({ 'manage.py': manage })).map(lineOf).join(),
    /^offer: DJANGO_SETTINGS_MODULE=\S+:-shop.settings} gunicorn 'django.core.wsgi:get_wsgi_application\(\)'$/,
  );
});
