import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { MAX_VALUE_BYTES } from '../../../../../protocols/schema/function.ts';
import { type Files, numbered, returnValue, run } from './harness.ts';

/** Runs each expression as one call of the same process. */
const runEach = (cases: readonly string[]) =>
  run(
    {
      'app.js': `exports.handler = (event, context, callback) => [${cases.map((each) => `() => ${each}`)}][event]();`,
    },
    { events: numbered(cases.length) },
  );

describe('Node runtime', () => {
  test('the Node runtime serves several calls, flushes logs and ignores leftover timers', async () => {
    const source = `setInterval(() => {}, 1000);
      exports.handler = async (event) => {
        for await (const chunk of process.stdin) throw new Error('read ' + chunk);
        process.stdout.write('x'.repeat(1e6));
        return event;
      };`;
    const large = JSON.stringify('é'.repeat(100_000));
    const { values, stdout, status } = await run({ 'app.js': source }, { events: [null, large, '[\n1]'] });
    assert.deepEqual([values, stdout.length, status], [['{}', large, '[1]'], 3e6, 0]);
  });

  test('the Node runtime accepts a result in every handler style', async () => {
    const { values } = await runEach([
      '1',
      'Promise.resolve(2n ** 70n)',
      'setTimeout(callback, 1, null, 3)',
      'setTimeout(context.succeed, 1, 4)',
      '{ callback(null, 5); callback(null, 6) }',
      '{ const list = []; context.callbackWaitsForEmptyEventLoop = true; setTimeout(() => list.push(7), 5); callback(null, list) }',
      'undefined',
      '[context.awsRequestId, context.functionName, context.memoryLimitInMB, context.getRemainingTimeInMillis() > 0]',
    ]);
    assert.deepEqual(values, [
      '1',
      String(2n ** 70n),
      '3',
      '4',
      '5',
      '[7]',
      'null',
      '["call-7","demo","128",true]',
    ]);
  });

  test('the Node runtime reports failures without its own stack frames', async () => {
    const cases = {
      'null.x': 'TypeError',
      'callback("refused")': 'string',
      'Promise.resolve(() => {})': 'Runtime.MarshalError',
      [`"x".repeat(${MAX_VALUE_BYTES - 1})`]: 'Function.ResponseSizeTooLarge',
      'new Promise(() => {})': 'Runtime.UnsettledPromise',
      'require("absent")': 'Error',
      'context.status(200).succeed(1)': 'TypeError',
      'process.exit(0)': 'Runtime.ExitError',
    };
    const { exceptions, status } = await runEach(Object.keys(cases));
    assert.deepEqual([exceptions.map(({ type }) => type), status], [Object.values(cases), 1]);
    assert.match(exceptions[0]?.stack ?? '', /app\.js:1:/);
    assert.doesNotMatch(JSON.stringify(exceptions), /-program|node:internal/);
  });

  test('an unhandled rejection fails its call and ends the process', async () => {
    const { values, exceptions } = await runEach([
      '{ Promise.reject(new RangeError()); callback(null, 1) }',
      '2',
    ]);
    assert.deepEqual(
      [values, exceptions.map(({ type }) => type)],
      [[], ['Runtime.UnhandledPromiseRejection']],
    );
  });

  const dependencies = {
    'node_modules/common/index.js': 'exports.three = require.cache && require.extensions && 3;',
    'node_modules/common/part.js': 'exports.seven = 7;',
    'node_modules/@s/modern/package.json': '{"type": "module", "exports": {"import": "./main.js"}}',
    'node_modules/@s/modern/main.js': 'import { three } from "common"; export const four = three + 1;',
    'node_modules/.bin/tool': '#!/bin/sh\necho 4',
  };
  const imports = 'import { three } from "common"; import { four } from "@s/modern";';
  const typescript = {
    'src/app.ts': `import { Event } from 'aws-lambda'; ${imports}
      import { Size, Shape } from './size.js'; import { Box } from './box'; import data from './data.json';
      export const handler = async (event: Event): Promise<Shape> => new Box(Size.One).n * data.n * (three + four);`,
    'src/size.ts': 'export enum Size { Zero, One }\nexport interface Shape {}',
    'src/box/index.ts': 'export class Box { constructor(public n: number) {} }',
    'src/data.json': '{"n": 1}',
  };
  const layouts: Record<string, Files> = {
    'CommonJS, whatever is above the bundle': {
      'app.js':
        'exports.handler = () => require("common").three + +require("child_process").execSync("tool")',
      '../package.json': '{"type": "module"}',
      '../node_modules/common/index.js': 'exports.three = 0;',
    },
    'an ES module with top-level await': {
      'app.mjs': `${imports} await 0; export const handler = () => three + four`,
    },
    'an undeclared ES module': {
      'app.js':
        'import { seven } from "common/part"; export default { seven, handler() { return this.seven } }',
    },
    'a vendored package first': {
      'app.mjs': 'export { handler } from "common"',
      'node_modules/common/index.js': 'exports.handler = () => require.cache && 7',
    },
    'TypeScript as CommonJS': typescript,
    'TypeScript as an ES module': { ...typescript, 'package.json': '{"type": "module"}' },
    'TypeScript with top-level await and a namespace': {
      'app.ts': 'import { N } from "./n"; const n: number = await N.n; export const handler = () => n',
      'n.ts': 'import { T } from "types";\nexport namespace N { export const n: T = 7 }',
    },
    'TypeScript that imports top-level await': {
      'app.ts': 'import { n } from "./n"; export const handler = () => n',
      'n.ts': 'export const n: number = await 7',
      'package.json': '{"type": "module"}',
    },
  };
  for (const [name, files] of Object.entries(layouts))
    test(`the Node runtime loads ${name}`, async () =>
      assert.equal(await returnValue(files, { dependencies }), 7));

  test('the Node runtime sizes its heap for the memory limit', async () => {
    const files = {
      'app.js': 'exports.handler = () => require("v8").getHeapStatistics().heap_size_limit / 2 ** 20',
    };
    const limit = Number(await returnValue(files));
    assert.ok(limit > 64 && limit <= 128, String(limit));
  });

  test('the Node runtime puts the alias or version that a call named in the invoked ARN', async () => {
    const { values } = await run(
      {
        'app.js':
          'exports.handler = async (event, context) => context.invokedFunctionArn.split(":").slice(6)',
      },
      { events: numbered(2), callVariables: { FSCHED_QUALIFIER: 'live' } },
    );
    assert.deepEqual(values, ['["demo","live"]', '["demo"]']);
  });

  test('the Node runtime calls default exports', async () => {
    for (const source of ['module.exports = () => 7', 'export default () => 7'])
      assert.equal(await returnValue({ 'app.js': source }, { name: 'default' }), 7);
  });

  test('the Node runtime preserves TypeScript line numbers', async () => {
    const { exceptions } = await run({
      'app.ts': '\ufeffenum A {\r\nB\r\n}\r\nexport function handler() { throw new Error() }',
    });
    assert.match(exceptions[0]?.stack ?? '', /app\.ts:4:/);
  });

  test('the Node runtime reports the position of a syntax error', async () => {
    for (const file of ['app.js', 'app.mjs', 'app.ts']) {
      const { exceptions } = await run({ [file]: '\nconst = 1' });
      assert.equal(exceptions[0]?.type, 'Runtime.UserCodeSyntaxError');
      assert.match(exceptions[0]?.stack ?? '', /app\.\w+(:2|.*\(2:)/);
    }
  });

  test('the Node runtime gives a plain script its dependencies', async () => {
    const { stdout } = await run(
      { 'app.mjs': `${imports} console.log(three + four)` },
      { dependencies, isScript: true },
    );
    assert.equal(stdout, '7\n');
  });
});
