/** The rules for Python and compiled languages read what a manifest means, and not what it mentions. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { go, java, rust } from '../../../../../node/code/plans/compiled.ts';
import { Project } from '../../../../../node/code/plans/project.ts';
import { django, pythonApplication } from '../../../../../node/code/plans/python.ts';
import { detectIn } from '../../../../support/detection.ts';
import { memoryFiles } from '../../../../support/memory-files.ts';

type Files = Record<string, string>;

function table(title: string, common: Files, cases: readonly (readonly [Files, RegExp])[]) {
  test(title, async () => {
    for (const [files, expected] of cases) {
      const project = new Project(memoryFiles({ ...common, ...files }));
      const findings = await Promise.all(
        [django, pythonApplication, go, rust, java].map((rule) => rule(project)),
      );
      const lines = findings
        .flat()
        .filter(({ doubt }) => doubt === undefined)
        .flatMap(({ build, serve, problem }) => [build?.command, serve?.command, problem]);
      assert.match(lines.filter(Boolean).join(' ; '), expected, JSON.stringify(files));
    }
  });
}

const pyproject = (rest: string) => ({ 'pyproject.toml': `[project]\ndependencies = ["flask"]\n${rest}` });
const EXTRA = pyproject('[project.optional-dependencies]\nweb = ["waitress"]');

table('a server is installed unless the dependency build has it', { 'app.py': 'app = Flask(1)' }, [
  [pyproject('[dependency-groups]\ndev = ["Gunicorn < 23"]'), /^pip install 'gunicorn<23' ; gunicorn/],
  [pyproject('[dependency-groups]\ndev = ["gunicorn==$(id)"]'), /^pip install gunicorn ;/],
  [pyproject('[tool.poetry.group.web.dependencies]\ngunicorn = "^22.0"'), /^pip install 'gunicorn>=22.0,<23/],
  [pyproject('description = "no waitress"'), /^pip install gunicorn ;/],
  [EXTRA, /^pip install waitress ; waitress/],
  [{ ...EXTRA, 'requirements.txt': '-e .[web]' }, /^waitress/],
  [{ Pipfile: '[dev-packages]\ngunicorn = "*"' }, /^pip install gunicorn ;/],
  [{ Pipfile: '[packages]\ngunicorn = "*"', 'requirements.txt': 'flask' }, /^pip install gunicorn ;/],
  [{ 'requirements.txt': 'waitress; sys_platform == "win32"' }, /^pip install gunicorn ;/],
  [{ 'requirements.txt': 'git+https://example.com/waitress.git@v3' }, /^waitress/],
]);

table('Django prefers an installed server', { 'manage.py': '', 'a/wsgi.py': '', 'a/asgi.py': '' }, [
  [{ Pipfile: '[packages]\ngunicorn = "*"\n[dev-packages]\nuvicorn = "*"' }, /^gunicorn/],
  [{ Pipfile: '[dev-packages]\nuvicorn = "*"' }, /^pip install uvicorn ; uvicorn/],
  [{ 'requirements.txt': 'channels[daphne]' }, /^daphne/],
]);

const FACTORY = 'def get_application():\n    a = FastAPI()\n    return a\n';

table('a factory may have any name', { 'requirements.txt': 'uvicorn\ngunicorn' }, [
  [{ 'app/main.py': `${FACTORY}app = get_application()` }, /^uvicorn app\.main:app --port \$PORT$/],
  [{ 'a/b.py': FACTORY, 'main.py': 'db = connect()\napi = b.get_application()' }, /^uvicorn main:api [^;]*$/],
  [{ 'main.py': 'class Site(flask.Flask):\n  pass\napp = Site(1)' }, /^gunicorn .* main:app$/],
  [{ 'main.py': 'def create_app(\n  a,\n) -> Quart:\n  pass\napp = create_app(1)' }, /^uvicorn main:app/],
  [{ 'main.py': FACTORY }, /^uvicorn main:get_application --factory/],
  [{ 'main.py': 'def make(settings):\n  return FastAPI()' }, /^$/],
  [{ 'main.py': 'def make(web: FastAPI):\n  return Celery()\napp = make()' }, /^$/],
]);

const PAGE = 'import streamlit as st';

table("Streamlit runs the project's main script", { 'requirements.txt': 'streamlit', 'pages/app.py': PAGE }, [
  [{ 'streamlit_app.py': PAGE, 'app.py': PAGE }, /^streamlit run streamlit_app\.py [^;]*$/],
  [{ 'sales-report.py': PAGE, 'lib/charts.py': PAGE }, /^streamlit run sales-report\.py [^;]*$/],
  [{ 'a.py': PAGE, 'b.py': PAGE }, /run a\.py .* run b\.py/],
  [{ 'a.py': PAGE, 'requirements.txt': '' }, /^pip install streamlit ;/],
  [{ 'app.py': PAGE, 'api.py': 'app = FastAPI()' }, /; uvicorn api:app [^;]*$/],
]);

const LAMBDA = 'github.com/aws/aws-lambda-go';

table(
  'a Go module is a Lambda function if it requires the library and does not listen',
  { 'a.go': 'func main(' },
  [
    [{ 'go.mod': `require(\n\t"${LAMBDA}"\tv1.0.0 // pinned\n)` }, /Lambda function/],
    [{ 'go.mod': `require ${LAMBDA} v1.0.0 // indirect` }, /^go build/],
    [{ 'go.mod': `require (\n)\nexclude (\n${LAMBDA} v1.0.0\n)\n// require ${LAMBDA} v1.0.0` }, /^go build/],
    [{ 'go.mod': `require ${LAMBDA} v1.0.0`, 'a.go': 'func main() { http.ListenAndServe(' }, /^go build/],
  ],
);

const BOOT = '<plugin><artifactId> spring-boot-maven-plugin </artifactId></plugin>';
const pom = (body: string) => ({ 'pom.xml': `<?xml version="1.0"?><project>${body}</project>` });

table('pom.xml and Cargo.toml are parsed', {}, [
  [pom(`<!-- ${BOOT} -->`), /^$/],
  [pom(`<name>&oslash;</name><!-- <packaging>war</packaging> -->${BOOT}`), /\*\.jar/],
  [pom(`<properties><p>war</p></properties><packaging>\${p}</packaging>${BOOT}`), /\*\.war/],
  [pom(`<packaging>pom</packaging>${BOOT}`), /modules/],
  [pom('<a>'), /^pom\.xml cannot be parsed.*line 1/],
  [pom('<a>'.repeat(50_000)), /^pom\.xml cannot be parsed/],
  [{ 'Cargo.toml': '\n[package' }, /^Cargo\.toml cannot be parsed.*line 2/],
  [
    { 'Cargo.toml': '[[bin]]\nname = "b"\npath = "./src/bin/a.rs"', 'src/bin/a.rs': '' },
    /^[^;]*; target\/release\/b$/,
  ],
  [{ 'Cargo.toml': '[package]\nautobins = false', 'src/bin/a.rs': '' }, /no program/],
]);

test('a table in place of a string is no exception', async () => {
  const odd = { toString: 1 };
  const json = {
    main: odd,
    packageManager: odd,
    files: [odd],
    engines: { node: odd },
    scripts: { start: odd },
  };
  const files = {
    'package.json': JSON.stringify(json),
    'Cargo.toml': '[package]\nname = {toString = 1}\n[[bin]]\npath = {toString = 1}\nname = {toString = 1}',
    'project.toml': '[[build.env]]\nname = "GOOGLE_FUNCTION_TARGET"\nvalue = {toString = 1}',
    'a.py': 'def handler(event, context): pass',
  };
  const found = await detectIn(memoryFiles(files));
  assert.equal(found.ok && found.value.chosen?.kind, 'handler');
});
