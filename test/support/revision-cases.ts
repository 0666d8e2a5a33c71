/**
 * Handlers whose result changed in release 0.2.0. The first file has the handler. Real nodes of b2ef38a6 and 0.2.0 gave
 * these results.
 */
export interface RevisionCase {
  readonly files: Readonly<Record<string, string>>;
  /** The JSON text of the return value, or the type of the exception. */
  readonly first: string;
  readonly second: string;
}

const python = (head: string, value: string): string => `${head}\ndef handler(event):\n    return ${value}\n`;

export const REVISION_CASES: Readonly<Record<string, RevisionCase>> = {
  'sibling-of-standard-module': {
    files: { 'src/app.py': python('import secrets', 'secrets.KEY'), 'src/secrets.py': 'KEY = "sibling"' },
    first: '"sibling"',
    second: 'AttributeError',
  },
  'sibling-of-root-module': {
    files: {
      'src/app.py': python('import config', 'config.NAME'),
      'src/config.py': 'NAME = "sibling"',
      'config.py': 'NAME = "root"',
    },
    first: '"sibling"',
    second: '"root"',
  },
  'own-logging-module': {
    files: { 'app.py': python('import logging', 'logging.OWN'), 'logging.py': 'OWN = True' },
    first: 'true',
    second: 'AttributeError',
  },
  'log-file': {
    files: {
      'app.py': python(
        'import logging\nlogging.basicConfig(filename="app.log", format="%(message)s")\nlogging.warning("kept")',
        'open("app.log").read()',
      ),
    },
    first: '"kept\\n"',
    second: 'FileNotFoundError',
  },
  'python-values': {
    files: {
      'app.py': python(
        'import collections, decimal\nPoint = collections.namedtuple("Point", "x y")',
        '[Point(1, 2), decimal.Decimal("7.0"), decimal.Decimal("0.50")]',
      ),
    },
    first: '[[1,2],7,0.5]',
    second: '[{"x":1,"y":2},7.0,0.50]',
  },
  'python-bytes': {
    files: { 'app.py': python('', 'b"text"') },
    first: 'Runtime.MarshalError',
    second: '"text"',
  },
  variables: {
    files: { 'app.py': python('import os', '["TZ" in os.environ, "LD_LIBRARY_PATH" in os.environ]') },
    first: '[false,false]',
    second: '[true,true]',
  },
  'node-error-class': {
    files: {
      'index.js': 'class NotFound extends Error {}\nexports.handler = async () => { throw new NotFound(); };',
    },
    first: 'NotFound',
    second: 'Error',
  },
  'node-map': {
    files: { 'index.js': 'exports.handler = async () => ({ map: new Map([[1, 2]]) });' },
    first: 'Runtime.MarshalError',
    second: '{"map":{}}',
  },
  'node-returned-emitter': {
    files: { 'index.js': 'exports.handler = () => ({ id: 7, on() {} });' },
    first: '{"id":7}',
    second: 'null',
  },
  tsconfig: {
    files: {
      'index.ts': 'class Row { id?: number }\nexport const handler = async () => Object.keys(new Row());',
      'tsconfig.json': '{"compilerOptions": {"target": "es2019"}}',
    },
    first: '["id"]',
    second: '[]',
  },
};
