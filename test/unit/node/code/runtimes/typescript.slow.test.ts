import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  aliasTargets,
  mergeOptions,
  parseTsconfig,
} from '../../../../../node/code/runtimes/javascript/tsconfig.ts';
import { needsCompiler } from '../../../../../node/code/runtimes/javascript/typescript-program.ts';
import { returnValue, run } from './harness.ts';

const config = (compilerOptions: object, rest = {}): string => JSON.stringify({ compilerOptions, ...rest });

const FIELDS = `class Model { constructor(fields: object) { Object.assign(this, fields); } }
  class User extends Model { name!: string; }
  export const handler = () => new User({ name: 'Ada' });`;

describe('TypeScript', () => {
  test('the tsconfig.json parser accepts a byte order mark, comments and trailing commas', () => {
    const text =
      '\ufeff{\r\n// why\r\n"extends": "./a", /* */ "compilerOptions": {"paths": {"@/*": ["*",],},},}';
    assert.deepEqual(parseTsconfig(text), {
      bases: ['./a'],
      options: { paths: { '@/*': ['*'] } },
      delegates: [],
    });
  });

  test('path aliases resolve relative to the tsconfig file that declares them, the most specific first', () => {
    const paths = {
      '*': ['types/*.d.ts', 'node_modules/*'],
      'a/*': ['x/*', 'y/*'],
      'a/b/*': [`\${configDir}/z/*`],
      'a/b/c': ['c.ts'],
    };
    const options = mergeOptions({}, { paths }, '/base.json', '/app/tsconfig.json');
    assert.deepEqual(
      ['a/k', 'a/b/k', 'a/b/c', 'other'].map((name) => aliasTargets(options, name)),
      [['/x/k', '/y/k'], ['/app/z/k'], ['/c.ts'], []],
    );
    const based = mergeOptions(options, { baseUrl: 'src' }, '/app/tsconfig.json', '/app/tsconfig.json');
    assert.deepEqual(aliasTargets(based, 'a/b/c'), ['/app/src/c.ts', '/app/src/a/b/c']);
  });

  test('the TypeScript compiler is loaded only for files that need it', () => {
    const needs = (text: string, options = {}) => needsCompiler({ path: 'a.ts', text, options });
    const plain = `import a from '@s/a';\n/** @param b me@example.com\n * @returns c */\n// @ts-ignore\nclass A {}`;
    assert.deepEqual(
      [needs(plain), needs(plain, { target: 'ES2022' }), needs('f()', { target: 'es5' })],
      [false, false, false],
    );
    for (const text of ['@a class A {}', 'class A { m(@B() b) {} }', '/** a */ @a class A {}', 'using a = b'])
      assert.ok(needs(text), text);
    assert.ok(needs(plain, { target: 'ES2021' }));
  });

  test('TypeScript class fields get define semantics only if tsconfig.json or a file it extends says so', async () => {
    const files = {
      'src/app.ts': FIELDS,
      'tsconfig.json': config({}, { extends: ['./base', '@t/old'] }),
      'base.json': config({ target: 'esnext' }),
    };
    const dependencies = { 'node_modules/@t/old/tsconfig.json': config({ target: 'es2020' }) };
    assert.deepEqual(await returnValue(files, { dependencies }), { name: 'Ada' });
    assert.deepEqual(
      await returnValue({ 'app.ts': FIELDS, 'tsconfig.json': config({ target: 'es2022' }) }),
      {},
    );
  });

  for (const type of ['commonjs', 'module'])
    test(`the TypeScript loader emits decorator metadata like tsc for ${type}`, async () => {
      const files = {
        'src/app.ts': `import { Context } from 'aws-lambda';
          import { Kind, Service, Shape, Names } from '@lib/index';
          const seen: string[] = [];
          Object.assign(Reflect, { metadata: (key: string, value: any) => () => {
            if (key === 'design:paramtypes') seen.push(...value.map((each: any) => each.name));
          } });
          const mark = (...args: unknown[]) => {};
          class App { @mark run(a: Service, b: Kind, c: Shape, d: Context, e: Names, f: Date) {} }
          export const handler = async () => [...seen, (await import('./late.mjs')).late];`,
        'src/late.mjs': 'export const late = await "late";',
        'lib/index.ts': 'export * from "./types";',
        'lib/types.ts':
          'export enum Kind { A = "a" } export class Service {} export interface Shape {} export type Names = string[];',
        'package.json': JSON.stringify({ type }),
        'tsconfig.json': config({
          experimentalDecorators: true,
          emitDecoratorMetadata: true,
          paths: { '@lib/*': ['./lib/*'] },
        }),
      };
      assert.deepEqual(await returnValue(files), [
        'Service',
        'String',
        'Object',
        'Object',
        'Array',
        'Date',
        'late',
      ]);
    });

  test('the TypeScript loader compiles a workspace member that an ES module imports', async () => {
    const member = 'node_modules/.workspace/p/lib';
    const dependencies = {
      [`${member}/main.ts`]: 'export enum Size { Zero, One }',
      'node_modules/.workspace/p/api/node_modules/lib/index.mjs':
        'export { Size } from "../../../lib/main.ts";',
    };
    const files = {
      'p/api/app.mjs': 'import { Size } from "lib/index.mjs"; export const handler = () => Size.One;',
    };
    assert.equal(await returnValue(files, { dependencies }), 1);
  });

  for (const [compiler, extra] of [
    ['Sucrase', ''],
    ['tsc', 'namespace A { export const a = 1 }'],
  ])
    test(`import() gives what a static import does, with ${compiler}`, async () => {
      const names = ['./greet', './barrel', './plain.cjs', './data.json', 'compiled'];
      const files = {
        'app.ts': `${extra}
          ${names.map((name, at) => `import * as m${at} from '${name}';`).join('\n')}
          const shown = (m: any) => [typeof m.default, m.name, m.state === m0.state];
          export const handler = async () => ({
            fixed: [${names.map((_, at) => `m${at}`)}].map(shown),
            dynamic: [${names.map((name) => `await import('${name}')`)}].map(shown),
            missing: await import('./missing' + '').catch((error) => error.code),
          });`,
        'greet.ts': `${extra}\nexport const name = 'greet'; export const state = {}; export default () => 'hello';`,
        'barrel.ts': "export * from './greet'; export { default } from './greet';",
        'plain.cjs': "module.exports = Object.assign({}, { name: 'plain' });",
        'data.json': '{"name": "data"}',
      };
      const dependencies = {
        'node_modules/compiled/index.js':
          "exports.__esModule = true; exports.default = () => 1; exports.name = 'compiled';",
      };
      const expected = [
        ['function', 'greet', true],
        ['function', 'greet', true],
        ['object', 'plain', false],
        ['object', 'data', false],
        ['function', 'compiled', false],
      ];
      assert.deepEqual(await returnValue(files, { dependencies }), {
        fixed: expected,
        dynamic: expected,
        missing: 'ERR_MODULE_NOT_FOUND',
      });
    });

  for (const file of ['app.ts', 'app.mjs'])
    test(`${file}, as an ES module, gets the default export of TypeScript that runs as CommonJS`, async () => {
      const files = {
        [file]: `import greet, { name } from './greet.ts';
          const late = await import('./greet.ts');
          export const handler = async () => [greet(), name, late.default === greet, await late.inner()];`,
        'greet.ts': `import word from './word'; export const name = 'greet'; export default () => word;
          export const inner = async () => (await import('./word')).default;`,
        'word.ts': "export default 'hello' as string;",
      };
      assert.deepEqual(await returnValue(files), ['hello', 'greet', true, 'hello']);
    });

  test('an imported file that has changed is compiled again once it leaves require.cache', async () => {
    const app = `exports.handler = async () => {
      const path = require.resolve('./plugin.cts');
      const { value } = await import(path);
      require('node:fs').writeFileSync(path, 'export const value: number = 2');
      delete require.cache[path];
      return [value, require(path).value];
    }`;
    const files = { 'app.cjs': app, 'plugin.cts': 'export const value: number = 1' };
    assert.deepEqual(await returnValue(files), [1, 2]);
  });

  test('the TypeScript loader runs standard decorators, JSX and namespace calls, and keeps line numbers', async () => {
    const { exceptions } = await run({
      'app.ts': `import * as twice from './twice.cjs';\nimport { view } from './view';
        const named = (_: unknown, { name }: any) => () => name;
        class A { @named method() {} }
        export function handler() { throw new Error([new A().method(), twice(2), view].join()) }`,
      'twice.cjs': 'module.exports = (n) => 2 * n;',
      'view.tsx': 'const h = (tag: string) => tag; export const view = <p />;',
      'tsconfig.json': config({ jsx: 'react', jsxFactory: 'h' }),
    });
    assert.equal(exceptions[0]?.message, 'method,4,p');
    assert.match(exceptions[0]?.stack ?? '', /app\.ts:5:/);
  });
});
