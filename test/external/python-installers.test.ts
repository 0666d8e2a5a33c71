/**
 * Compares fsched's Python builds with plain uv, pip, Poetry, PDM and Pipenv. Only those tools come from a real index.
 */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { searchPathOf } from '../../node/base/os/search-path.ts';
import { directoryWith, type FileContents } from '../support/builders/directories.ts';
import { startRegistry, wheel, wheelName } from '../support/package-registry.ts';
import { committedFiles, deployed, output } from '../support/projects.ts';
import { findRuntimes } from '../support/runtimes.ts';

const runtimes = await findRuntimes({ searchPath: searchPathOf(process.env) });
const python = runtimes.python?.executable ?? 'python3';

/** PDM fails with newer versions of its own dependency hishel. */
const VERSIONS = ['uv==0.13.15', 'poetry==2.5.3', 'pdm==2.29.4', 'hishel==1.4.0', 'pipenv==2026.14.2'];
const TOOLS = join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'fsched', 'python-tools');
if (!existsSync(join(TOOLS, '.complete'))) {
  await output('.', [python, '-m', 'venv', TOOLS]);
  await output('.', [join(TOOLS, 'bin/pip'), 'install', '--no-compile', ...VERSIONS]);
  writeFileSync(join(TOOLS, '.complete'), '');
}

const json = JSON.stringify;
const distributionsIn = (directory: string): string =>
  readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .flatMap(
      (path) =>
        /(?:^plain\/|(?:^|\/lib\/[^/]+\/)site-packages\/)(?!pip-|setuptools-)([^/]+)\.dist-info$/.exec(
          path,
        )?.[1] ?? [],
    )
    .sort()
    .join();
const project = (name: string, dependencies: string[], rest = ''): string =>
  `[project]\nname = "${name}"\nversion = "3.0"\nrequires-python = ">=3.9"\ndependencies = ${json(dependencies)}\n${rest}\n`;

/** A source package whose build backend needs no download. */
const local = (directory: string, name: string, dependencies: string[], rest = ''): FileContents => ({
  [join(directory, 'pyproject.toml')]: project(
    name,
    dependencies,
    `[build-system]\nrequires = []\nbuild-backend = "backend"\nbackend-path = ["."]\n${rest}`,
  ),
  [join(directory, 'built')]: wheel(name, '3.0', dependencies),
  [join(directory, 'backend.py')]: `import shutil
def build_wheel(out: str, *args: object, **kwargs: object) -> str:
    shutil.copy("built", out + "/${wheelName(name, '3.0')}")
    return "${wheelName(name, '3.0')}"
build_editable = build_wheel`,
});

interface Case {
  readonly files: (index: string) => FileContents;
  /**
   * The shell command `lock` runs before newer package versions are published, and `install` runs afterwards. Packages
   * are installed into .venv or plain/.
   */
  readonly lock?: string;
  readonly install: string;
  readonly expected: string;
  readonly entry?: string;
  /** The project names its own package index, so the nodes are not configured with one. */
  readonly hasIndex?: true;
}

const GROUP = '[dependency-groups]\ndev = ["leaf<2"]';
const CASES: Record<string, Case> = {
  'a uv workspace whose members have namesakes in the index': {
    files: () => ({
      'pyproject.toml':
        '[tool.uv.workspace]\nmembers = ["packages/*"]\n[tool.uv.sources]\nshared.workspace = true\ninner.workspace = true',
      'packages/api/pyproject.toml': project('api', ['shared']),
      ...local('packages/shared', 'shared', ['inner']),
      ...local('packages/inner', 'inner', ['top']),
      ...local('packages/other', 'other', []),
    }),
    entry: 'packages/api/app.py',
    lock: 'uv lock',
    install: 'uv sync --frozen --package api',
    expected: 'inner-3.0,leaf-2.0,shared-3.0,top-1.0',
  },
  'the output of uv export, with hashes and -e .': {
    files: () => local('.', 'app', ['top']),
    lock: 'uv export -o requirements.txt && rm uv.lock && grep -q "^-e .$" requirements.txt',
    install: 'uv pip install --target plain -r requirements.txt',
    expected: 'app-3.0,leaf-2.0,top-1.0',
  },
  'find-links in [tool.uv]': {
    files: () => ({
      'pyproject.toml': project('app', ['leaf'], '[tool.uv]\nno-index = true\nfind-links = ["my wheels"]'),
      [`my wheels/${wheelName('leaf', '0.1')}`]: wheel('leaf', '0.1'),
    }),
    install: 'uv sync',
    expected: 'leaf-0.1',
  },
  'uv.toml beside requirements.txt': {
    files: (index) => ({
      'requirements.txt': 'top',
      'uv.toml': `constraint-dependencies = ["leaf<2"]\n[pip]\nindex-url = "${index}"`,
    }),
    hasIndex: true,
    install: 'uv pip install --target plain -r requirements.txt',
    expected: 'leaf-1.0,top-1.0',
  },
  'pip.conf and constraints': {
    files: (index) => ({
      'requirements.txt': '-c constraints.txt\ntop',
      'constraints.txt': 'leaf<2',
      'pip.conf': `[global]\nindex-url = ${index}\ntimeout = 60`,
    }),
    hasIndex: true,
    install: 'PIP_CONFIG_FILE=pip.conf pip install --target plain -r requirements.txt',
    expected: 'leaf-1.0,top-1.0',
  },
  'uv.lock with a development group': {
    files: () => ({ 'pyproject.toml': project('app', ['top'], GROUP) }),
    lock: 'uv lock',
    install: 'uv sync --frozen --no-dev',
    expected: 'leaf-1.0,top-1.0',
  },
  'pylock.toml on its own': {
    files: () => ({ 'pyproject.toml': project('app', ['top']) }),
    lock: 'uv export -o pylock.toml && rm uv.lock pyproject.toml',
    install: 'uv pip install --target plain -r pylock.toml',
    expected: 'leaf-2.0,top-1.0',
  },
  "Poetry's own tables and poetry.lock": {
    files: (index) => ({
      'pyproject.toml': `[tool.poetry]\npackage-mode = false\n[tool.poetry.dependencies]\npython = "^3.9"\ntop = "^1"
shared = { version = "*", python = "<3.10 || >=4" }\ninner = { version = "*", optional = true }\nother = { version = "*", optional = true }\n[tool.poetry.extras]\nall = ["inner"]
[[tool.poetry.source]]\nname = "own"\nurl = "${index}"`,
    }),
    hasIndex: true,
    lock: 'poetry lock',
    install: 'poetry install --only main',
    expected: 'leaf-2.0,other-9.0,top-1.0',
  },
  'pdm.lock': {
    files: (index) => ({
      'pyproject.toml': project(
        'app',
        ['top'],
        `[tool.pdm]\ndistribution = false\n[[tool.pdm.source]]\nname = "pypi"\nurl = "${index}"`,
      ),
    }),
    hasIndex: true,
    lock: 'pdm lock',
    install: 'pdm sync --prod',
    expected: 'leaf-2.0,top-1.0',
  },
  'Pipfile and Pipfile.lock': {
    files: (index) => ({
      Pipfile: `[[source]]\nname = "own"\nurl = "${index}"\nverify_ssl = false\n[packages]\ntop = "*"\nshared = { version = "*", os_name = "== 'nt'" }\n[dev-packages]\ninner = "*"`,
    }),
    hasIndex: true,
    lock: 'pipenv lock',
    install: 'pipenv sync',
    expected: 'leaf-2.0,top-1.0',
  },
};

async function compare(t: TestContext, { files, lock, install, expected, entry = 'app.py', hasIndex }: Case) {
  const registry = await startRegistry(t, undefined, { isPublic: true });
  registry.addWheel('top', '1.0', ['leaf']);
  for (const version of ['1.0', '2.0']) registry.addWheel('leaf', version);
  for (const name of ['shared', 'inner', 'other']) registry.addWheel(name, '9.0');
  const directory = directoryWith(t, { [entry]: '', ...files(registry.index) });
  const env = {
    HOME: directoryWith(t),
    ...(!hasIndex && { UV_DEFAULT_INDEX: registry.index, PIP_INDEX_URL: registry.index }),
  };
  const shell = (command: string) =>
    output(directory, ['sh', '-c', command], {
      ...env,
      PATH: `${TOOLS}/bin:${process.env.PATH}`,
      UV_PYTHON: python,
      POETRY_VIRTUALENVS_IN_PROJECT: 'true',
      POETRY_KEYRING_ENABLED: 'false',
      PIPENV_VENV_IN_PROJECT: '1',
      PDM_CHECK_UPDATE: 'false',
    });
  if (lock !== undefined) {
    await shell(lock);
    registry.addWheel('leaf', '2.9');
  }
  const committed = committedFiles(directory);
  await shell(install);
  assert.equal(distributionsIn(directory), expected, "the author's tool");
  for (const [installer, searchPath] of Object.entries({ uv: join(TOOLS, 'bin'), pip: '/nonexistent' })) {
    const { environment, warnings, log } = await deployed(t, committed, entry, { searchPath, runtimes, env });
    assert.match(log, new RegExp(`with ${installer}\n`));
    assert.deepEqual([distributionsIn(environment), warnings], [expected, []], installer);
    assert.doesNotMatch(log, /does not lock/);
  }
}

describe("a build with uv or pip installs what the author's tool installs", { concurrency: 2 }, () => {
  for (const [name, each] of Object.entries(CASES)) test(name, (t) => compare(t, each));
});
