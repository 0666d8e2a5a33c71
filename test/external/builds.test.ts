/** Build commands with real toolchains. This installs packages from the machine's registries. */

import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, symlinkSync } from 'node:fs';
import { delimiter, join, resolve } from 'node:path';
import { after, test } from 'node:test';
import { TestCluster } from '../support/daemon-process.ts';
import { FunctionUser } from '../support/function-user.ts';
import { requestUrl } from '../support/lambda/url-request.ts';

const cluster = await TestCluster.of(1, ['--function-urls', '127.0.0.1:0']);
const user = new FunctionUser(cluster.first);
after(async () => {
  user[Symbol.dispose]();
  await cluster[Symbol.asyncDispose]();
});

const needs = (program: string) => ({
  skip: spawnSync('sh', ['-c', `command -v ${program}`]).status !== 0 && `${program} is not installed`,
});

/** Changes the PATH of the daemons that start meanwhile. */
function withPath(change: (directories: string[]) => string[]): Disposable {
  const { PATH = '' } = process.env;
  process.env.PATH = change(PATH.split(delimiter)).join(delimiter);
  return { [Symbol.dispose]: () => void Object.assign(process.env, { PATH }) };
}

/** Returns a directory with the same programs, except uv. A node prefers uv to pip wherever it finds it. */
function withoutUv(directory: string): string {
  if (!existsSync(join(directory, 'uv'))) return directory;
  const copy = mkdtempSync(join(user.directory, 'bin-'));
  for (const name of readdirSync(directory))
    if (name !== 'uv') symlinkSync(resolve(directory, name), join(copy, name));
  return copy;
}

/** Deploys the files, and returns a function that gets a path from the function's URL. */
async function deploy(name: string, files: Record<string, string>, ...flags: string[]) {
  user.write(Object.fromEntries(Object.entries(files).map(([path, text]) => [`${name}/${path}`, text])));
  const { function_url: url, size } = await user.json('deploy', name, '--url', 'public', ...flags);
  const get = async (path: string) => String((await requestUrl(new URL(path, url).href)).bytes);
  return { get, size };
}

test('a Go server is built from source, with a module from the proxy', needs('go'), async () => {
  const main = `package main
import ("fmt"; "net/http"; "os"; "github.com/google/uuid")
func main() {
  http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, uuid.Nil) }))
}`;
  const files = { 'go.mod': 'module app\ngo 1.19\nrequire github.com/google/uuid v1.6.0\n', 'main.go': main };
  const { get } = await deploy(
    'go',
    files,
    '--build',
    'go mod tidy && go build -o server',
    '--serve',
    './server',
  );
  assert.equal(await get('/'), '00000000-0000-0000-0000-000000000000');
});

test("a Rust program is built, and Cargo's intermediate files are left out", needs('cargo'), async () => {
  user.write({
    'rust/Cargo.toml':
      '[package]\nname = "app"\nversion = "0.1.0"\nedition = "2021"\n[dependencies]\nitoa = "1"\n',
    'rust/src/main.rs': 'fn main() { println!("{}", itoa::Buffer::new().format(42)); }',
  });
  await user.ok('deploy', 'rust', '--build', 'cargo build --release', '--entry', 'target/release/app');
  assert.equal(await user.ok('exec', 'rust', '--', 'target/release/app'), '42');
  assert.doesNotMatch(await user.ok('exec', 'rust', '--', 'ls', 'target/release/'), /deps/);
});

test('a Maven project is packaged', needs('mvn'), async () => {
  user.write({
    'java/pom.xml': `<project><modelVersion>4.0.0</modelVersion><groupId>a</groupId><artifactId>app</artifactId><version>1</version>
<properties><maven.compiler.source>11</maven.compiler.source><maven.compiler.target>11</maven.compiler.target></properties></project>`,
    'java/src/main/java/App.java': `public class App { public static void main(String[] a) throws Exception {
  var server = com.sun.net.httpserver.HttpServer.create(new java.net.InetSocketAddress("127.0.0.1", Integer.parseInt(System.getenv("PORT"))), 0);
  server.createContext("/", x -> { x.sendResponseHeaders(200, 4); x.getResponseBody().write("java".getBytes()); x.close(); });
  server.start(); } }`,
  });
  const { get } = await deploy(
    'java',
    {},
    '--build',
    'mvn -B -q package',
    '--serve',
    'java -cp target/app-1.jar App',
  );
  assert.equal(await get('/'), 'java');
});

test("Django's static files are collected, and its Procfile is followed", async () => {
  const settings = `SECRET_KEY = "x"
ALLOWED_HOSTS = ["*"]
ROOT_URLCONF = "settings"
urlpatterns = []
INSTALLED_APPS = ["django.contrib.staticfiles"]
MIDDLEWARE = ["whitenoise.middleware.WhiteNoiseMiddleware"]
STATIC_URL, STATIC_ROOT, STATICFILES_DIRS = "/static/", "collected", ["assets"]
`;
  const files = {
    'requirements.txt': 'django\ngunicorn\nwhitenoise\n',
    'requirements-dev.txt': 'cowsay\n',
    'settings.py': settings,
    'wsgi.py': 'from django.core.wsgi import get_wsgi_application\napplication = get_wsgi_application()\n',
    'manage.py':
      'import sys\nfrom django.core.management import execute_from_command_line as run\nrun(sys.argv)\n',
    'assets/site.css': 'body {}',
    Procfile: 'web: gunicorn wsgi\nrelease: python manage.py check\n',
  };
  const build = ['--build', 'cowsay -t hello && python manage.py collectstatic --noinput'];
  const { get } = await deploy('django', files, ...build, '--env', 'DJANGO_SETTINGS_MODULE=settings');
  assert.equal(await get('/static/site.css'), 'body {}');
  assert.match(await user.ok('exec', 'django', '--', 'django-admin', '--version'), /^\d+\.\d+/);
  await user.fails(1, 'exec', 'django', '--', 'python', '-c', 'import cowsay');
});

test('a Django project without WhiteNoise is told of its missing style sheet, and the printed command serves it', async () => {
  const files = {
    'requirements.txt': 'django\n',
    'site_app/settings.py': `from django.http import HttpResponse
from django.urls import path
SECRET_KEY, ALLOWED_HOSTS, ROOT_URLCONF = "x", ["*"], "site_app.settings"
urlpatterns = [path("", lambda _: HttpResponse('<link rel="stylesheet" href="/static/site.css">'))]
INSTALLED_APPS = ["django.contrib.staticfiles"]
STATIC_URL, STATICFILES_DIRS = "static/", ["assets"]
STATIC_ROOT = "collected"
`,
    'site_app/wsgi.py':
      'from django.core.wsgi import get_wsgi_application\napplication = get_wsgi_application()\n',
    'manage.py':
      'import sys\nfrom django.core.management import execute_from_command_line as run\nrun(sys.argv)\n',
    'assets/site.css': 'body {}',
  };
  const flags = ['--env', 'DJANGO_SETTINGS_MODULE=site_app.settings'];
  await deploy('unstyled', files, ...flags);
  const { probe } = await user.json('deploy', 'unstyled', '--url', 'public', ...flags);
  assert.match(probe.warning, /\/static\/site\.css \(404\)/);
  const copied = execFileSync('sh', ['-c', `printf '%s\\0' ${probe.candidates[0].flags}`], {
    encoding: 'utf8',
  });
  const { get } = await deploy('unstyled', files, ...flags, ...copied.split('\0').slice(0, -1));
  assert.equal(await get('/static/site.css'), 'body {}');
});

for (const manager of ['npm', 'pnpm'])
  test(`with ${manager}, development packages are present in the build and absent afterwards`, async () => {
    const json = {
      ...(manager === 'pnpm' && { packageManager: 'pnpm@10.34.10' }),
      dependencies: { 'is-number': '7.0.0' },
      devDependencies: { typescript: '5.6.3' },
      scripts: { build: 'tsc --noCheck --outDir dist main.ts' },
    };
    const main = `export const handler = async () => require('is-number')(1 as number);`;
    await deploy(
      manager,
      { 'package.json': JSON.stringify(json), 'main.ts': main },
      '--build',
      `${manager} run build`,
      '--handler',
      'dist/main.handler',
    );
    assert.equal(await user.ok('invoke', manager), 'true');
    assert.equal(await user.ok('exec', manager, '--', 'ls', 'node_modules/'), 'is-number');
    assert.equal(await user.ok('exec', manager, '--', 'find', 'node_modules/', '-name', 'tsc.js'), '');
  });

test('a Next.js application is built by the cluster', async () => {
  const files = {
    'package.json': JSON.stringify({
      dependencies: { next: '16', react: '19', 'react-dom': '19' },
      scripts: { build: 'next build' },
    }),
    'app/layout.js': 'export default ({ children }) => <html><body>{children}</body></html>;',
    'app/page.js': 'export default () => <p>{"built for " + process.env.NEXT_PUBLIC_SITE}</p>;',
    'app/api/route.js': 'export const GET = (request) => Response.json(new URL(request.url).search);',
  };
  const { get } = await deploy('next', files, '--env', 'NEXT_PUBLIC_SITE=shop');
  assert.match(await get('/'), /built for shop/);
  assert.equal(await get('/api?a=1'), '"?a=1"');
});

test('a package that is locked for a tag keeps its version', async () => {
  user.write({ 'tagged/package.json': '{"dependencies": {"get-port": "4.2.0"}}' });
  execFileSync('npm', ['install', '--package-lock-only'], { cwd: join(user.directory, 'tagged') });
  for (const file of ['tagged/package.json', 'tagged/package-lock.json'])
    user.write({ [file]: String(user.read(file)).replace(/("get-port": )"4.2.0"/, '$1"latest"') });
  user.write({
    'tagged/index.js': 'exports.handler = async () => require("get-port/package.json").version;',
  });
  await user.ok('deploy', 'tagged');
  assert.equal(await user.ok('invoke', 'tagged'), '"4.2.0"');
  const lock = JSON.parse(String(user.read('tagged/package-lock.json')));
  lock.packages['node_modules/get-port'].resolved =
    'https://registry.npmjs.org/get-port/-/get-port-4.2.0.tgz';
  user.write({ 'tagged/package-lock.json': JSON.stringify(lock) });
  await user.ok('deploy', 'tagged', '--name', 'with-url');
  assert.equal(await user.ok('invoke', 'with-url'), '"4.2.0"');
  await user.ok('deploy', 'tagged', '--name', 'built', '--build', 'true');
  assert.equal(await user.ok('invoke', 'built'), '"4.2.0"');
});

for (const installer of ['pip', 'uv'])
  test(`with ${installer}, what a build command installs is kept, also if it is a development package`, async () => {
    const tools = join(user.directory, 'tools');
    if (installer === 'uv') execFileSync('pip', ['install', '--quiet', '--target', tools, 'uv==0.13.15']);
    using _path = withPath((path) =>
      installer === 'uv' ? [join(tools, 'bin'), ...path] : path.map(withoutUv),
    );
    await using own = await TestCluster.of(1);
    using author = new FunctionUser(own.first);
    author.write({
      'app/app.py':
        'import flask, inflection, six\napp = flask.Flask("a")\napp.post("/")(lambda: inflection.pluralize("cat"))',
      'app/requirements.txt': 'flask',
      'app/requirements-dev.txt': 'six\ncowsay\nuv==0.13.15',
    });
    const build =
      'pip install inflection six && python -m pip install gunicorn && uv run cowsay -t hi && uv --version';
    const { stderr } = await author.run(
      'deploy',
      'app',
      '--build',
      build,
      '--serve',
      'poetry run gunicorn app:app',
    );
    assert.match(stderr, new RegExp(`development packages with ${installer}`));
    assert.equal(await author.ok('invoke', 'app'), '"cats"', stderr);
    await author.fails(1, 'exec', 'app', '--', 'python', '-c', 'import cowsay');
  });

test('a node without a sandbox builds too', async () => {
  await using plain = await TestCluster.of(1, ['--sandbox', 'off']);
  using other = new FunctionUser(plain.first);
  other.write({ 'app/index.txt': 'exports.handler = async () => 7;' });
  await other.ok('deploy', 'app', '--build', 'mv index.txt index.js', '--release', 'test -f index.js');
  assert.equal(await other.ok('invoke', 'app'), '7');
});
