import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { detect } from './detection.ts';

const pip = (text: string | Buffer) => ({ 'requirements.txt': text });
const npm = (json: object) => ({ 'package.json': JSON.stringify(json) });
const PROJECT = { 'pyproject.toml': '[project]\ndependencies = ["a"]' };
const SCRIPT = '# /// script\r\n# dependencies = [\r\n#  "a"]\r\n#\r\n# ///';

describe('detecting dependencies', () => {
  test('dependency detection finds nothing if no package is declared or every package is vendored', async () => {
    for (const files of [
      {},
      pip('# none\n--no-index\n'),
      { 'pyproject.toml': '[tool.ruff]' },
      { ...PROJECT, 'vendor/a-1.dist-info/METADATA': '' },
      { ...pip('My.Lib~=1.2\ncolorama; os_name == "nt"'), 'my_lib-1.4.dist-info/METADATA': '' },
      npm({ devDependencies: { a: '1' } }),
      {
        ...npm({ dependencies: { '@s/a': '1' }, optionalDependencies: { b: '1' } }),
        'node_modules/@s/a/package.json': '',
      },
    ])
      assert.equal(await detect(files), null);
  });

  test('dependency detection chooses the file that declares the dependencies', async () => {
    for (const [files, source] of [
      [{ ...pip('a'), 'src/app.py': SCRIPT }, 'src/app.py'],
      [{ ...pip('a'), 'src/requirements.txt': 'b' }, 'src/requirements.txt'],
      [{ ...pip('a'), ...PROJECT }, 'requirements.txt'],
      [{ ...pip(''), ...PROJECT }, 'pyproject.toml'],
      [{ ...pip('a'), ...PROJECT, 'uv.lock': '' }, 'pyproject.toml'],
      [{ ...pip(''), 'requirements.txt.3.11': 'a' }, 'requirements.txt'],
      [{ ...pip('a\nb'), 'a-1.dist-info/METADATA': '' }, 'requirements.txt'],
      [
        {
          ...npm({ dependencies: { a: '1', b: '1' } }),
          'node_modules/a/package.json': '',
          'src/package.json': '{}',
        },
        'package.json',
      ],
    ] as const)
      assert.equal((await detect(files))?.source, source);
  });

  test('the dependency manifest does not depend on code, comments, line order or encoding', async () => {
    for (const [before, after] of [
      [pip('a\nb'), { ...pip(Buffer.from('\ufeffb # why\r\na\r\n', 'utf16le')), 'src/app.py': 'new' }],
      [pip('a'), pip('\ufeff-r requirements.txt\na')],
      [{ 'src/app.py': SCRIPT }, { 'src/app.py': `${SCRIPT}\nnew` }],
      [
        npm({ dependencies: { a: '1' } }),
        npm({ version: '2', dependencies: { a: '1' }, scripts: { test: 'b' } }),
      ],
    ] as const)
      assert.equal((await detect(before))?.manifest, (await detect(after))?.manifest ?? 'none');
  });

  test('the dependency manifest covers every file that the installer reads', async () => {
    for (const [files, path, prefix = ''] of [
      [pip('-rmore.txt'), 'more.txt'],
      [pip('a\n--constraint=more.txt'), 'more.txt'],
      [pip('a'), 'requirements.txt.arm.3.9'],
      [pip('a\n--no-index --find-links wheels/'), 'wheels/a.whl', 'x'.repeat(1024 ** 2)],
      [pip('.\\wheels\\a.whl[extra]'), 'wheels/a.whl'],
      [{ ...pip('-e lib'), 'lib/pyproject.toml': 'tool.uv.sources.b.path = "../b"' }, 'b/code.py'],
      [PROJECT, 'uv.lock'],
      [PROJECT, 'uv.toml', 'setting = '],
      [PROJECT, 'poetry.lock'],
      [PROJECT, 'pdm.lock'],
      [PROJECT, 'pylock.toml'],
      [{ 'pyproject.toml': `${PROJECT['pyproject.toml']}\n[tool.uv]\nfind-links = ["w"]` }, 'w/a.whl'],
      [pip('a'), 'pip.conf', '[global]\nindex-url = http://'],
      [{ Pipfile: 'packages.a = "*"' }, 'Pipfile.lock'],
      [npm({ dependencies: { a: '1' } }), 'pnpm-lock.yaml', 'lockfileVersion: 9.'],
      [npm({ dependencies: { a: '1' } }), 'yarn.lock'],
      [npm({ dependencies: { a: '1' } }), 'package-lock.json'],
      [npm({ dependencies: { a: '1' } }), '.npmrc'],
      [npm({ dependencies: { a: '1' }, overrides: { a: { b: 'file:b' } } }), 'b/index.js'],
    ] as const)
      assert.notDeepEqual(
        await detect({ ...files, [path]: `${prefix}1` }),
        await detect({ ...files, [path]: `${prefix}2` }),
        path,
      );
  });

  test('dependency detection names the cause when it refuses a bundle', async () => {
    for (const [files, reason] of [
      [pip('-r ../base.txt'), /"..\/base.txt", which is outside/],
      [pip('a @ file:///build/a'), /outside the bundle/],
      [pip('./a.whl'), /not in the bundle/],
      [pip(`-i \${INDEX}`), /INDEX.*no variables/],
      [pip('binary\0data'), /save it as UTF-8/],
      [pip('a\n'.repeat(10_001)), /at most 10000/],
      [pip('#'.repeat(3 * 1024 ** 2)), /limited to 2 MiB/],
      [{ ...pip('a>=2'), 'a-1.0.dist-info/METADATA': '' }, /contains a 1.0/],
      [{ 'pyproject.toml': '[project]\ndynamic = ["dependencies"]' }, /dynamic/],
      [{ 'pyproject.toml': '[project]\ndependencies = "a"' }, /list of strings/],
      [{ 'pyproject.toml': '\n[' }, /pyproject.toml, line 2/],
      [{ 'src/app.py': '# /// script\ncode' }, /not closed/],
      [{ 'package.json': '{' }, /cannot parse package.json/],
      [npm({ dependencies: ['a'] }), /must map/],
      [npm({ dependencies: { a: 'file:../a' } }), /outside the bundle/],
      [npm({ dependencies: { a: '*' }, scripts: { postinstall: 'patch-package' } }), /patch-package/],
    ] as const)
      await assert.rejects(detect(files), reason);
  });
});
