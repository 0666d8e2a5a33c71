/** launch.sh as a process: .profile, and the package managers that it stands in for. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { pinTags } from '../../../../../node/code/environments/npm/npm.ts';
import { LAUNCHER } from '../../../../../node/code/runtimes/programs.ts';
import { type FileContents, scratch, writeFiles } from '../../../../support/builders/directories.ts';

const root = realpathSync(mkdtempSync(join(tmpdir(), "fsched it's ")));
after(() => rmSync(root, { recursive: true }));
const echo = (name: string) => `#!/bin/sh\nprintf '%s|' ${name} "$@"`;
const FILES = {
  'app/package.json': JSON.stringify({
    name: 'shop',
    scripts: {
      prestart: 'tool before',
      start: 'tool $npm_package_name $npm_lifecycle_event',
      prebad: 'exit 3',
      bad: 'tool',
    },
  }),
  'app/node_modules/.bin/tool': echo('tool'),
  'app/packages/api/package.json': '{"name": "@shop/api", "scripts": {"start": "tool $npm_package_name"}}',
  'real/python': echo('python'),
  'real/uv': echo('real'),
  'real/tool': echo('path'),
  'heroku/.profile': 'export A="$A b" PATH="$HOME/vendor:$PATH"\n[[ -n $A ]] && set -- other\n',
  'heroku/.profile.d/1.sh': 'export A=a\r\nreturn\r\n',
  'heroku/vendor/tool': echo('"$A" "$HOME"'),
};
writeFiles(root, FILES, 0o755);
mkdirSync(join(root, 'bin'));
for (const name of ['pnpm', 'yarn', 'uv', 'poetry']) symlinkSync(LAUNCHER, join(root, 'bin', name));
symlinkSync(process.execPath, join(root, 'bin/node'));
mkdirSync(join(root, 'system'));
for (const name of ['dirname', 'readlink', 'bash', 'grep', 'tr', 'sed', 'iconv', 'printenv'])
  symlinkSync(`/usr/bin/${name}`, join(root, 'system', name));

function run(command: string, directory = 'app') {
  const env = {
    PATH: ['bin', 'real', 'system'].map((each) => join(root, each)).join(':'),
    HOME: '/home',
    LAUNCHER,
  };
  const { stdout, status } = spawnSync('/bin/sh', ['-c', command], { cwd: join(root, directory), env });
  return status === 0 ? String(stdout) : status;
}

test("pnpm and Yarn run a package's scripts and commands, and install nothing", () => {
  for (const [command, expected] of [
    ['pnpm start', 'tool|before|tool|shop|start|'],
    [`yarn -s run start -- 'a b' "'"`, "tool|before|tool|shop|start|a b|'|"],
    ['pnpm bad', 3],
    ['pnpm exec tool --filter a', 'tool|--filter|a|'],
    ['yarn tool run', 'tool|run|'],
    ['pnpm --filter=api start', 'tool|@shop/api|'],
    ['yarn workspace @shop/api start', 'tool|@shop/api|'],
    ['pnpm -C packages/api run start', 'tool|@shop/api|'],
    ['pnpm install --frozen-lockfile && yarn && tool', 'path|'],
    ['pnpm add left-pad', 127],
    ['pnpm install left-pad', 127],
    ['pnpm --filter none start', 127],
  ] as const)
    assert.equal(run(command), expected, command);
});

test("Python's package managers run a command as it is, and anything else goes to the real program", () => {
  for (const [command, expected] of [
    [`poetry install --no-root && poetry run tool 'a b'`, 'path|a b|'],
    ['uv sync && uv run --frozen --no-dev -- tool -q', 'path|-q|'],
    ['uv run manage.py migrate', 'python|manage.py|migrate|'],
    ['uv run -m http.server', 'python|-m|http.server|'],
    ['uv run --frozen --with six tool', 'real|run|--frozen|--with|six|tool|'],
    ['uv pip install six', 'real|pip|install|six|'],
    ['poetry add six', 127],
    [`poetry add six 2>&1 | grep -c '"poetry add six" is not'`, '1\n'],
  ] as const)
    assert.equal(run(command), expected, command);
});

test('.profile.d and .profile are read by bash, with the application as HOME, and cannot change the command', () => {
  assert.equal(run(`/bin/sh "$LAUNCHER" tool 'x y'`, 'heroku'), 'a b|/home|x y|');
  assert.equal(run(`/bin/sh "$LAUNCHER" tool 'x y'`), 'path|x y|');
});

const SCRIPT = 'export A="ä b"\nexport B=2\n';
const utf16 = (text: string) => Buffer.from(text, 'utf16le');
const SAVED = {
  plain: SCRIPT,
  'byte order mark': `\ufeff${SCRIPT}`,
  'two files joined': SCRIPT.replace(/^e/gm, '\ufeffe'),
  'CR LF': `\ufeff${SCRIPT.replaceAll('\n', '\r\n')}`,
  CR: SCRIPT.replaceAll('\n', '\r'),
  'UTF-16': utf16(`\ufeff${SCRIPT.replaceAll('\n', '\r\n')}`),
  'UTF-16 big-endian': utf16(`\ufeff${SCRIPT.trim()}`).swap16(),
  'UTF-16 appended': Buffer.concat([Buffer.from('export A="ä b"\n'), utf16('export B=2\r\n')]),
};

function printed(files: FileContents, command = 'printenv A B') {
  using app = scratch(files);
  return run(`cd '${app.path}' && /bin/sh "$LAUNCHER" ${command}`);
}

for (const [form, text] of Object.entries(SAVED))
  test(`a profile script, and a file that it sources, set their variables: ${form}`, () => {
    assert.equal(printed({ '.profile': text }), 'ä b\n2\n', '.profile');
    assert.equal(printed({ '.profile.d/a b.sh': text }), 'ä b\n2\n', '.profile.d');
    assert.equal(printed({ '.profile': 'set -eu\n. ./vars', vars: text }), 'ä b\n2\n', 'sourced');
    const nested = { '.profile': 'source ~/a', a: 'PATH=$PATH:/x; [ -f b ] && source b\r\n', b: text };
    assert.equal(printed(nested), 'ä b\n2\n', 'nested');
  });

test('a profile script behaves as in a login shell', () => {
  assert.equal(printed({ '.profile': 'declare -x A=1; . ./b', b: 'declare -x B=2' }), '1\n2\n', 'declare');
  for (const mark of ['', '\ufeff']) {
    const own = `${mark}export A="$BASH_SOURCE $*"; return 3; A=late`;
    const files = { '.profile': 'set -- x; . lib/own y z; export B="$? $*"', 'lib/own': own };
    assert.equal(printed(files), 'lib/own y z\n3 x\n', 'name, arguments and status');
  }
  const caller = 'f() { . ./b; }; f "x y" z';
  for (const b of ['export A=$1 B=$#', 'export A=$1 B=$#\r\n'])
    assert.equal(printed({ '.profile': caller, b }), 'x y\n2\n', "the caller's arguments");
  assert.equal(printed({ '.profile': 'source <(echo export A=1 B=2)' }), '1\n2\n', 'a pipe');
  const leaked = printed({ '.profile': 'set -a; . ./a', a: 'A=1\r\n' }, 'printenv');
  assert.doesNotMatch(String(leaked), /^fsched_/m);
});

test('without bash, /bin/sh reads the profile', () => {
  using app = scratch({ '.profile': SAVED['CR LF'] });
  for (const name of ['grep', 'tr', 'sed']) symlinkSync(`/usr/bin/${name}`, app.at(name));
  assert.equal(run(`cd '${app.path}' && PATH=$PWD /bin/sh "$LAUNCHER" /usr/bin/printenv A`), 'ä b\n');
});

test('a tag in an npm lock becomes the version that the lock has for it', () => {
  const others = { range: '^1', x: 'x.tgz', v: 'v1.0.0', git: 'github:a/b', unlocked: 'next' };
  const packages = {
    '': { dependencies: { a: 'latest', alias: 'npm:@s/c@next', ...others } },
    'node_modules/a': { version: '1.0.0', dependencies: { alias: 'beta', b: 'latest' } },
    'node_modules/a/node_modules/alias': { version: '4.0.0' },
    ...Object.fromEntries(
      ['alias', 'b', 'range', 'x', 'v', 'git'].map((name) => [`node_modules/${name}`, { version: '2.0.0' }]),
    ),
  };
  pinTags(packages);
  assert.deepEqual(packages[''].dependencies, { a: '1.0.0', alias: 'npm:@s/c@2.0.0', ...others });
  assert.deepEqual(packages['node_modules/a'].dependencies, { alias: '4.0.0', b: '2.0.0' });
});
