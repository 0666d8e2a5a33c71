import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import { MAX_VALUE_BYTES } from '../../../../../protocols/schema/function.ts';
import { findRuntimes } from '../../../../support/runtimes.ts';
import { type Files, numbered, returnValue, run, runtimes } from './harness.ts';

const returning = (expression: string, prelude = ''): string =>
  `${prelude}\ndef handler(event):\n  return ${expression}\n`;

describe('Python runtime', () => {
  test('Python discovery finds the real interpreter binary, and finds nothing without python3', async () => {
    assert.equal(readFileSync(runtimes.python?.executable ?? '').toString('latin1', 1, 4), 'ELF');
    assert.match(runtimes.python?.platform ?? '', /^cpython-3\d+\w*-\w+-(glibc[\d.]+|musl)$/);
    assert.equal((await findRuntimes({ searchPath: '/nonexistent' })).python, undefined);
  });

  test('the Python runtime serves several calls, whatever the function prints or reads', async () => {
    const large = JSON.stringify('é'.repeat(100_000));
    const events = ['{"n":\n12345678901234567890123}', null, large, '"\\ud800"'];
    const source = returning('print("call", end=sys.stdin.read()) or event', 'import sys; print("load")');
    const { values, stdout } = await run({ 'app.py': source }, { events });
    assert.deepEqual(values, ['{"n":12345678901234567890123}', '{}', large, '"\\ud800"']);
    assert.equal(stdout, 'load\ncallcallcallcall');
  });

  test('the Python runtime imports no slow module at start-up', async () => {
    const source = returning(
      'sorted({"re", "json", "logging", "typing", "collections"} & set(sys.modules))',
      'import sys',
    );
    assert.deepEqual(await returnValue({ 'app.py': source }, { dependencies: {} }), []);
  });

  test('the Python runtime passes the context to an async handler and logs at the configured level', async () => {
    const source = `import logging, os
log = logging.getLogger()
log.setLevel(logging.INFO)
async def handler(event, c):
  log.info("shown"); log.debug("hidden")
  return [c.aws_request_id, c.function_name, c.function_version, c.memory_limit_in_mb,
    0 < c.get_remaining_time_in_millis() <= 600000, os.getenv("TRACEPARENT")]`;
    const { values, stderr } = await run({ 'app.py': source }, { events: numbered(2) });
    assert.deepEqual(values, [
      '["call-0","demo","3","128",true,"trace"]',
      '["call-1","demo","3","128",true,null]',
    ]);
    assert.match(stderr, /^(\[INFO\]\t\S+\tcall-[01]\tshown\n){2}$/);
  });

  test("a context is its call's own, and follows the variables of that call", async () => {
    const source = `def handler(event, c):
  seen = [c.function_name, c.identity.cognito_identity_id, hasattr(c, "mark")]
  c.function_name = c.identity.cognito_identity_id = c.mark = "changed"
  return seen`;
    const callVariables = { AWS_LAMBDA_FUNCTION_NAME: 'own' };
    const { values } = await run({ 'app.py': source }, { events: numbered(3), callVariables });
    assert.deepEqual(values, ['["own",null,false]', '[null,null,false]', '[null,null,false]']);
  });

  test("the Python runtime gives each concurrent call's thread an event loop, request id and qualifier", async () => {
    const source = `def handler(event, context):
  import asyncio, logging
  record = logging.makeLogRecord({})
  logging.root.handlers[0].filter(record)
  result = [record.aws_request_id, *context.invoked_function_arn.split(":")[7:]]
  return asyncio.get_event_loop().run_until_complete(asyncio.sleep(0, result))`;
    const { values } = await run(
      { 'app.py': source },
      {
        events: numbered(2),
        environment: { FSCHED_CONCURRENCY: '4' },
        callVariables: { FSCHED_QUALIFIER: 'live' },
      },
    );
    assert.deepEqual(values, ['["call-0","live"]', '["call-1"]']);
  });

  const x = 'X = 7';
  const layouts: Record<string, Files> = {
    'a relative import at the root': { 'app.py': returning('x.X', 'from . import x'), 'x.py': x },
    'a name from the root package': { 'app.py': returning('X', 'from . import X'), '__init__.py': x },
    'a relative import up to the root': { 'a/app.py': returning('X', 'from ..x import X'), 'x.py': x },
    'a sibling in a directory of the same name': {
      'app/app.py': returning('x.X', 'import x'),
      'app/x.py': x,
    },
    'a src layout, without loading modules twice': {
      'src/p/app.py': returning('x is p.x and x.X', 'import p.x\nfrom . import x'),
      'src/p/__init__.py': '',
      'src/p/x.py': x,
    },
    'dots in the path': { '1.a-b/my.app.py': returning('X', 'from .x import X'), '1.a-b/x.py': x },
    'the name of a standard module': { 'time.py': returning('7') },
    'vendored packages': {
      'app.py': returning('x.X', 'import x'),
      'vendor/x.py': x,
      'vendor/x-1.dist-info/RECORD': '',
    },
    'packages vendored beside the handler, before others of their name': {
      'src/app.py': returning('wave.X', 'import wave'),
      'src/wave.py': x,
      'src/wave-1.dist-info/RECORD': '',
    },
    'a BOM and CRLF': {
      'app.py': `\ufeff${returning('X', 'from .x import X')}`.replaceAll('\n', '\r\n'),
      'x.py': x,
    },
    'a callable object and a Decimal': {
      'app.py':
        'import decimal, functools\nhandler = functools.partial(lambda n, event: decimal.Decimal(n), 7)',
    },
  };
  for (const [name, files] of Object.entries(layouts))
    test(`the Python runtime handles ${name}`, async () => assert.equal(await returnValue(files), 7));

  test("Python uses the function's packages instead of the node's, also in scripts and child processes", async () => {
    const dependencies = {
      'site-packages/extra.pth': 'extra\n',
      'site-packages/extra/x.py': x,
      'site-packages/bin/tool': '#!/usr/bin/env python3\nimport x; print(x.X)',
    };
    const prelude = 'import os, site, sys, x';
    const result = '[x.X, int(os.popen("tool").read()), len(set(site.getsitepackages()) & set(sys.path))]';
    assert.deepEqual(
      await returnValue({ 'app.py': returning(result, prelude) }, { dependencies }),
      [7, 7, 0],
    );
    const script = await run({ 'app.py': `${prelude}\nprint(${result})` }, { dependencies, isScript: true });
    assert.equal(script.stdout, '[7, 7, 0]\n');
  });

  test('the Python runtime reports failures and goes on serving', async () => {
    const cases = [
      '1 / 0',
      'float("nan")',
      '{1}',
      `"x" * ${MAX_VALUE_BYTES - 1}`,
      'exit(0)',
      `"x" * ${MAX_VALUE_BYTES - 2}`,
    ];
    const source = returning(`[${cases.map((each) => `lambda: ${each}`)}][event]()`);
    const { values, exceptions } = await run(
      { 'app.py': source, 'token.py': '' },
      { events: numbered(cases.length), dependencies: {} },
    );
    assert.deepEqual(
      exceptions.map(({ type }) => type),
      [
        'ZeroDivisionError',
        'Runtime.MarshalError',
        'Runtime.MarshalError',
        'Function.ResponseSizeTooLarge',
        'SystemExit',
      ],
    );
    assert.match(exceptions[0]?.stack ?? '', /^Traceback.*\n.*app\.py", line 3, in handler/);
    assert.equal(values[0]?.length, MAX_VALUE_BYTES);
  });

  test('the Python runtime reports load errors without its own stack frames', async () => {
    const cases = {
      'import absent': 'Runtime.ImportModuleError',
      'def (': 'Runtime.UserCodeSyntaxError',
      'handler = 1': 'Runtime.HandlerNotFound',
    };
    for (const [source, type] of Object.entries(cases)) {
      const { exceptions, status } = await run({ 'app.py': source });
      assert.deepEqual([exceptions[0]?.type, status], [type, 1]);
      assert.match(exceptions[0]?.stack ?? '', /app\.py/);
      assert.doesNotMatch(exceptions[0]?.stack ?? '', /fsched_|importlib/);
    }
  });

  test('the Python runtime supports multiprocessing, and flushes files and exits despite busy threads', async () => {
    const source = `import concurrent.futures as futures, multiprocessing as mp, time
from .x import X
out = open("output", "w")
def scale(n): return n * X
def handler(event):
  global pools, executor, unread
  pools = [mp.get_context(method).Pool(1) for method in ("fork", "spawn", "forkserver")]
  result = [pool.apply(scale, [2]) for pool in pools]
  mp.Process(target=time.sleep, args=[100]).start()
  executor = futures.ThreadPoolExecutor()
  executor.submit(time.sleep, 100)
  unread = mp.Queue()
  unread.put("x" * 10**6)
  out.write("flushed")
  return result`;
    const { values, status, output } = await run({ 'app.py': source, 'x.py': x }, { dependencies: {} });
    assert.deepEqual([values, status, output], [['[14,14,14]'], 0, 'flushed']);
  });
});
