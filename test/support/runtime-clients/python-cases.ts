import type { HandlerCase, HandlerCases } from './case.ts';

type Rest = Omit<HandlerCase, 'files'>;

const source = (expression: string, prelude = ''): string =>
  `${prelude}\ndef handler(event, context):\n  return ${expression}\n`;
const returns = (expression: string, prelude = '', rest: Rest = {}): HandlerCase => ({
  files: { 'app.py': source(expression, prelude) },
  ...rest,
});
const module = (text: string, rest: Rest = {}): HandlerCase => ({ files: { 'app.py': text }, ...rest });
/** Builds a case whose handler is in a subdirectory, at handlers/get.py. */
const nested = (expression: string, prelude: string, files = {}, rest: Rest = {}): HandlerCase => ({
  files: { 'handlers/get.py': source(expression, prelude), ...files },
  ...rest,
});

const DECIMAL = 'from decimal import Decimal';
const POINT = 'import collections\nPoint = collections.namedtuple("Point", "x y")';
const LOG = 'import logging\nroot = logging.getLogger()';
const MARSHAL_ERROR = { ours: ['error Runtime.MarshalError'] };

export const PYTHON_CASES: HandlerCases = {
  'events of every type': returns('[event, type(event).__name__]', '', {
    events: ['{"a":{"é":[1.5,null]}}', '"😀"', 'null', '[]', '12345678901234567890123', '{"a":1,"a":2}'],
  }),
  'state between calls': returns('seen.append(event) or seen', 'seen = []', { events: ['1', '2'] }),
  none: returns('None'),
  floats: returns('[1.0, 1e22, 1e-7, -0.0, 0.1 + 0.2]'),
  tuples: returns('(1, (2, ()))'),
  'keys that are no strings': returns('{2: 0, 1.5: 0, None: 0, True: 0}'),
  'keys that are no strings, beside bytes': returns('{1.5: b"", None: 0, False: 0, b"k": 0}'),
  'a tuple as a key': returns('{(1, 2): 0}'),
  'an unpaired surrogate': returns('["\\ud800", b"a"]'),
  'bytes in a value': returns('{"body": base64.b64encode(b"\\x89PNG"), "é": "é".encode()}', 'import base64'),
  'binary in a value': returns('[b"\\xff"]'),
  'a bytearray': returns('[bytearray(b"a")]'),
  'bytes with JSON': returns('b\' {"a": 1.10}\\n\''),
  'bytes with text': returns('b"[INFO] done"', '', { ours: ['"[INFO] done"'] }),
  'binary bytes': returns('b"\\xff"', '', MARSHAL_ERROR),
  'a named tuple': returns('Point(1, 2)', POINT),
  'nested named tuples': returns('{"a": [(Point(Point(1, 2), [3]),)]}', POINT),
  'an object with _asdict': returns('A()', 'class A:\n  def _asdict(self): return {"a": 1}'),
  'long decimals': returns('[Decimal("0.12345678901234567890123"), Decimal(10**30)]', DECIMAL),
  'decimals with zeros and exponents': returns(
    '[Decimal(s) for s in ("1.10", "7.0", "1E+3", "-0")]',
    DECIMAL,
  ),
  'a decimal as a key': returns('{Decimal(1): 0}', DECIMAL),
  'a decimal NaN': returns('Decimal("NaN")', DECIMAL, MARSHAL_ERROR),
  'NaN and infinity': returns('[float("nan"), float("inf")]', '', MARSHAL_ERROR),
  enumerations: returns(
    '[N.a, S.b, {N.a: S.b}]',
    'import enum\nclass N(enum.IntEnum): a = 1\nclass S(str, enum.Enum): b = "x"',
  ),
  'a plain enumeration': returns('enum.Enum("E", "a").a', 'import enum'),
  'subclasses of dict': returns('[c.OrderedDict(b=1, a=2), c.Counter("aab")]', 'import collections as c'),
  'a set': returns('{1}'),
  'a date': returns('datetime.date(2020, 1, 1)', 'import datetime'),
  'a data class': returns('dataclasses.make_dataclass("A", ["a"])(1)', 'import dataclasses'),
  'a generator': returns('(n for n in [1])'),
  'a cycle': returns('cycle', 'cycle = []\ncycle += [cycle, cycle]'),
  'a cycle after bytes': returns('cycle', 'cycle = [b""]\ncycle += [cycle, cycle]'),

  'an exception, and a call after it': returns('{1: 1}[event]', '', { events: ['0', '1'] }),
  'an exception of its own': module(
    'class Refused(Exception): pass\ndef handler(e, c): raise Refused("größe", 2)',
  ),
  'an exception without a message': module('def handler(e, c): raise ValueError'),
  'an import that fails in a call': returns('__import__("absent")'),
  'sys.exit': returns('sys.exit(3)', 'import sys', {
    ours: ['error SystemExit: the function called sys.exit(3) before the handler returned'],
  }),
  'an exception at import': module('{}["TABLE"]'),
  'a missing module': module('import absent'),
  'a missing name': module('from os import absent'),
  'a syntax error': module('def ('),
  'a missing handler': module('other = 1'),
  'a handler that is not callable': module('handler = 1', { ours: ['error Runtime.HandlerNotFound'] }),

  'a callable object': module('class H:\n  def __call__(self, e, c): return 1\nhandler = H()'),
  'a decorator': module(
    'def wrap(f): return lambda *a, **k: f(*a, **k)\n@wrap\ndef handler(e, c): return c.function_name',
  ),
  'a default for the context': module('def handler(e, c=None, more=3): return [c is None, more]'),
  'one parameter': module('def handler(event): return 1', { ours: ['1'] }),
  'a coroutine': module('async def handler(e, c): return 1', { ours: ['1'] }),
  'its own event loop': returns('asyncio.run(asyncio.sleep(0, 1))', 'import asyncio', { events: ['1', '2'] }),
  'the fields of the context': returns(
    '{k: v for k, v in sorted(vars(context).items()) if k[0] != "_" and k != "identity"}',
  ),
  'the methods of the context': returns(
    '[context.identity.cognito_identity_id, context.w3c(), context.get_remaining_time_in_millis() > 0, "call-0" in repr(context)]',
  ),

  'the name of a nested module': nested('[__name__, __package__]', ''),
  'the name of a module in a package': {
    files: {
      'a/b/app.py': source('[__name__, x.__name__]', 'from .. import x'),
      'a/b/__init__.py': '',
      'a/x.py': '',
    },
  },
  'the root before a sibling': nested('config.X', 'import config', {
    'config.py': 'X = "root"',
    'handlers/config.py': 'X = "sibling"',
  }),
  'a directory of the root before a sibling': nested('db.X', 'from config import db', {
    'config/db.py': 'X = "root"',
    'handlers/config.py': '',
  }),
  'the standard library before a sibling': nested('"ok"', 'import urllib.request', {
    'handlers/email.py': '',
  }),
  'a handler with the name of its directory': {
    files: { 'app/app.py': source('X', 'from app.x import X'), 'app/x.py': 'X = 7' },
  },
  'one copy of the handler module': nested('other.get.mark is mark', 'mark = []\nimport other', {
    'other.py': 'from handlers import get',
  }),
  'a sibling by its bare name': nested('x.X', 'import x', { 'handlers/x.py': 'X = 7' }, { ours: ['7'] }),
  'the root before the standard library': {
    files: { 'app.py': source('wave.X', 'import wave'), 'wave.py': 'X = 7' },
  },
  'a root module that logging needs too': {
    files: { 'app.py': source('logging.INFO', 'import logging'), 'string.py': '' },
    ours: ['20'],
  },
  'a root module that the client has imported': {
    files: { 'app.py': source('hasattr(numbers, "X")', 'import numbers'), 'numbers.py': 'X = 7' },
    ours: ['true'],
  },

  'the root logger': returns('[len(root.handlers), root.level]', LOG),
  'records with request ids': returns(
    'root.info("logged %s", event)',
    `${LOG}\nroot.setLevel("INFO")\nroot.info("logged first")`,
    {
      events: ['1', '2'],
    },
  ),
  'the default level': returns('logging.info("logged info") or logging.warning("logged warning")', LOG),
  'a library with a NullHandler': returns(
    'library.warning("logged")',
    `${LOG}\nlibrary = logging.getLogger("library")\nlibrary.addHandler(logging.NullHandler())`,
  ),
  'a formatter of its own': returns(
    'root.error("logged")',
    `${LOG}\nroot.handlers[0].setFormatter(logging.Formatter("%(aws_request_id)s %(message)s"))`,
  ),
  'a record from a thread': returns(
    'ThreadPoolExecutor().submit(root.error, "logged").result()',
    `${LOG}\nfrom concurrent.futures import ThreadPoolExecutor`,
  ),
  AWS_LAMBDA_LOG_LEVEL: returns('root.debug("logged")', LOG, {
    environment: { AWS_LAMBDA_LOG_LEVEL: 'TRACE' },
  }),
  'basicConfig with force': returns(
    'root.info("logged")',
    `${LOG}\nlogging.basicConfig(level=20, force=True)`,
  ),
  'basicConfig without force': returns('root.info("logged")', `${LOG}\nlogging.basicConfig(level=20)`, {
    ours: ['null', 'log [INFO]\tTIME\tcall-0\tlogged'],
  }),
  'context.log': returns('context.log("logged")'),
};
