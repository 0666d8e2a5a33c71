import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { definesOnlyHandler, detectHandler } from '../../../../../node/code/runtimes/detect.ts';

async function detect(files: Record<string, string | Buffer>, wanted: string | null = null): Promise<string> {
  const read = async (path: string, maxBytes: number) => Buffer.from(files[path] ?? '').subarray(0, maxBytes);
  const found = await detectHandler({ paths: Object.keys(files), read }, wanted);
  return found.ok ? `${found.value.file}:${found.value.name}` : `${found.error.code} ${found.error.message}`;
}

const PYTHON = 'def handler(event):\n  return 1\n';
const NODE = 'exports.handler = async (event) => 1;\n';

describe('handler detection', () => {
  test('handler detection recognizes the usual ways to define a handler', async () => {
    const cases = [
      ['a.py', '\ufeffasync def lambda_handler(\r\n  e, c): pass', 'lambda_handler'],
      ['a.py', 'handler = Mangum(app)', 'handler'],
      ['a.py', 'handler = logging.StreamHandler()\ndef hello(event, context): pass', 'hello'],
      ['a.py', 'def handle(req): pass', 'handle'],
      ['a.py', `${PYTHON}if __name__ == "__main__": handler({})`, 'handler'],
      ['a.js', `const quote = /["'\`]/; ${NODE}`, 'handler'],
      ['a.js', 'module.exports = { other: { handle: 1 }, async handler(e) {} }', 'handler'],
      ['a.js', 'module.exports.hello = async (event) => 1', 'hello'],
      ['a.js', 'module.exports = async (event, context) => 1', 'default'],
      ['a.mjs', 'export default async function handler(e) {}', 'default'],
      ['a.mjs', 'export {\n  run as handler,\n};', 'handler'],
      ['a.ts', 'export const lambdaHandler: Handler = wrap(run)', 'lambdaHandler'],
    ] as const;
    for (const [file, text, name] of cases)
      assert.equal(await detect({ [file]: text }), `${file}:${name}`, text);
  });

  test('handler detection finds nothing in comments, strings, classes or scripts', async () => {
    for (const files of [
      { 'a.py': `"""\n${PYTHON}"""\nclass A:\n  def handler(self): pass` },
      { 'a.py': 'def handler(signum, frame): pass\ndef handle(line): pass\nhandle(input())' },
      { 'a.js': `/* ${NODE} */ // ${NODE} const text = \`${NODE}\`;` },
      { 'main.js': 'console.log(require("./lib")(1))', 'lib/index.js': 'module.exports = (n) => n' },
    ])
      assert.match(await detect(files), /^NONE/);
  });

  test('handler detection skips tests and vendored code', async () => {
    const files = {
      'app.py': PYTHON,
      'tests/a.py': PYTHON,
      'test_app.py': PYTHON,
      '.venv/a.py': PYTHON,
      '._app.py': PYTHON,
      'node_modules/a/index.js': NODE,
      'library/a.py': PYTHON,
      'library-1.dist-info/RECORD': 'library/a.py,sha256=0,1\r\n',
    };
    assert.equal(await detect(files), 'app.py:handler');
  });

  test('handler detection reads a.b.c as a nested export of module a, unless the module a/b exists', async () => {
    const files = { 'index.js': 'exports.nested = { deep() {} }' };
    assert.equal(await detect(files, 'index.nested.deep'), 'index.js:nested.deep');
    const both = { ...files, 'index/nested.js': 'exports.deep = () => {}' };
    assert.equal(await detect(both, 'index.nested.deep'), 'index/nested.js:deep');
  });

  test('handler detection lists the candidates if there are several', async () => {
    assert.match(await detect({ 'a.py': PYTHON, 'b.js': NODE }), /^AMBIGUOUS.*a\.py:handler, b\.js:handler/);
    assert.match(await detect({ 'a.py': PYTHON, 'a.js': NODE }, 'a.handler'), /^AMBIGUOUS.*a\.py, a\.js/);
  });

  test('handler detection accepts each spelling of a handler name, and refuses mistakes', async () => {
    const files = { 'src/app.py': PYTHON };
    for (const wanted of [
      'app.handler',
      'src/app.handler',
      'src.app.handler',
      './src/app.py:handler',
      'src.app:handler',
      'src/app.py',
      'handler',
    ])
      assert.equal(await detect(files, wanted), 'src/app.py:handler');
    for (const wanted of ['', 'app.handle', 'other.handler', '../src/app.handler', 'app.', 'absent'])
      assert.match(await detect(files, wanted), /^INVALID/);
    assert.match(await detect({ 'a.py': Buffer.from(`\ufeff${PYTHON}`, 'utf16le') }), /^INVALID.*UTF-16/);
  });

  test('handler detection refuses a handler that needs the HTTP objects of OpenFaaS', async () => {
    const source = 'module.exports = (event, context) => context\n  .status(201)\n  .succeed(event.body)';
    assert.match(await detect({ 'handler.js': source }), /^INVALID.*OpenFaaS/);
  });

  test('handler detection gives up on a bundle with too many files or an oversized file', async () => {
    const many = Object.fromEntries(Array.from({ length: 2001 }, (_, index) => [`m${index}.py`, PYTHON]));
    assert.match(await detect(many), /^AMBIGUOUS.*2000 files/);
    assert.equal(await detect(many, 'm7.handler'), 'm7.py:handler');
    for (const unit of ['/*', '"\\', '=/[', 'export {', '\n', 'a'])
      assert.match(await detect({ 'a.js': unit.repeat(2 ** 19) }), /^AMBIGUOUS.*too large/);
  });

  test('handler detection distinguishes a script from a file that only defines a handler', () => {
    assert.equal(definesOnlyHandler('a.py', PYTHON), true);
    assert.equal(definesOnlyHandler('a.js', NODE), true);
    assert.equal(definesOnlyHandler('a.py', `${PYTHON}print(handler({}))`), false);
    assert.equal(definesOnlyHandler('a.js', `${NODE}exports.handler({})`), false);
    assert.equal(definesOnlyHandler('a.sh', PYTHON), false);
  });
});
