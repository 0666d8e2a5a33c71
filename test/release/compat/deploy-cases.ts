/** Deploy commands that met a change in some release. Each has the directory of its name, and defines that function. */
import { wheel, wheelName } from '../../support/package-registry.ts';
import { REVISION_CASES } from '../../support/revision-cases.ts';

export const RELEASES = ['b2ef38a6', '0.2.0', '0.3.0', '0.4.0', '0.5.0'] as const;
export type Release = (typeof RELEASES)[number];

/** The answer of a command that fails for a new function. */
export const REFUSED = 'refused';

export interface DeployCase {
  readonly files: Readonly<Record<string, string | Uint8Array>>;
  /** The project file to deploy. @default the directory */
  readonly project?: string;
  readonly flags?: readonly string[];
  /** The flags of a deploy that replaces the function's start just before the command is repeated. */
  readonly interlude?: readonly string[];
  /** The flags of an update that follows the deploy. */
  readonly update?: readonly string[];
  /** The answer on each release that the case is deployed on, and for a new function if it differs from the last. */
  readonly answers: Readonly<Partial<Record<Release | 'new', string>>>;
}

const python = (head: string, value: string): string =>
  `${head}\ndef handler(event, context):\n    return ${value}\n`;
const SEVEN = python('', '7');
const dependency = (directory = '.') => ({
  [`${directory}/requirements.txt`]: `./${wheelName('dependency', '1.0')}\n`,
  [`${directory}/${wheelName('dependency', '1.0')}`]: wheel('dependency', '1.0'),
});

/** A SAM project whose function F has the code in src/. */
function sam(
  files: DeployCase['files'],
  { runtime = 'python3', properties = '', metadata = '', resource = '' },
): Omit<DeployCase, 'answers'> {
  const template = `Transform: AWS::Serverless-2016-10-31
Resources:
  F:
    Type: AWS::Serverless::Function
    Metadata: {${metadata}}
    Properties: {CodeUri: src, Handler: app.handler, Runtime: ${runtime}, Timeout: 60, ${properties}}
  ${resource}
`;
  return { project: 'template.yaml', files: { 'template.yaml': template, ...files } };
}

const layered = (files: DeployCase['files'], { runtime = 'python3', metadata = '' } = {}) =>
  sam(files, {
    runtime,
    properties: 'Layers: [!Ref L]',
    resource: `L: {Type: AWS::Serverless::LayerVersion, Properties: {ContentUri: layer}, Metadata: {${metadata}}}`,
  });

/** The condition C needs a parameter that no deploy command gives. */
const UNDECIDED = ['Parameters: {P: {Type: String}}', 'Conditions: {C: !Equals [!Ref P, a]}'];

const undecidedService = (name: string, settings: string, resources = ''): DeployCase => ({
  project: 'serverless.yml',
  files: {
    'app.py': SEVEN,
    'serverless.yml': `service: ${name}
provider: {name: aws, runtime: python3, timeout: 60}
functions: {f: {name: ${name}-f, handler: app.handler, ${settings}}}
resources: {${UNDECIDED.join(', ')}, Resources: {${resources}}}`,
  },
  answers: { '0.2.0': '7', new: REFUSED },
});

const undecidedTemplate = (properties: string, resource: string): DeployCase => ({
  ...sam(
    { 'src/app.py': SEVEN, 'layer/python/util.py': '' },
    { properties, resource: [resource, ...UNDECIDED].join('\n') },
  ),
  answers: { '0.2.0': '7', new: REFUSED },
});

/** A Procfile's server that fails at runtime revision 4, and answers with its NODE_ENV. 0.5.0 gave it revision 3. */
const fromRevision3 = (files: DeployCase['files'], head = ''): DeployCase => ({
  files: {
    Procfile: 'web: node server.js',
    'server.js': `${head}
      require('http').createServer((_, response) => response.end(String(process.env.NODE_ENV ?? null)))
        .listen(process.env.PORT, '127.0.0.1');`,
    ...files,
  },
  answers: { '0.3.0': 'null', '0.5.0': 'null', new: REFUSED },
});
/** A handler with a server for local development. */
const besideStartScript = (code: string): DeployCase => ({
  files: {
    'orders.js': code,
    'local.js': "require('./orders'); require('http').createServer().listen(process.env.PORT);",
    'package.json': '{"scripts": {"start": "node local.js"}}',
  },
  answers: { '0.2.0': '7', '0.5.0': '7' },
});
const FAILING_BUILD = { 'package.json': '{"scripts": {"build": "exit 1"}}' };

export const DEPLOY_CASES: Readonly<Record<string, DeployCase>> = {
  ...Object.fromEntries(
    Object.entries(REVISION_CASES).map(([name, { files, first, second }]) => [
      name,
      { files, answers: { b2ef38a6: first, new: second } },
    ]),
  ),
  'system-interpreter': {
    files: {
      ...dependency(),
      tool: '#!/usr/bin/python3\nimport dependency\n',
      'app.py': python('import subprocess', 'subprocess.call("./tool")'),
    },
    answers: { '0.2.0': '0', '0.3.0': '1', '0.4.0': '0', new: '0' },
  },
  'python-path': {
    files: { ...dependency(), 'app.py': python('import os', 'bool(os.environ["PYTHONPATH"])') },
    answers: { '0.2.0': 'true', '0.3.0': 'KeyError', '0.4.0': 'true', new: 'true' },
  },
  'shell-program': {
    files: {
      ...dependency(),
      'run.sh': 'for name in pip dependency; do python3 -c "import $name" && printf "$name;"; done; true',
    },
    flags: ['--entry', 'run.sh'],
    answers: {
      b2ef38a6: 'pip;',
      '0.2.0': 'pip;',
      '0.3.0': 'dependency;',
      '0.4.0': 'pip;dependency;',
      new: 'pip;dependency;',
    },
  },
  procfile: {
    files: {
      'index.mjs': 'const express = () => () => 7;\nexport default express();',
      Procfile: 'web: exit 1',
    },
    answers: { '0.2.0': '7', new: REFUSED },
  },
  'handler-and-script': besideStartScript('exports.handler = async () => 7;'),
  'unusual-and-script': besideStartScript('exports.orderHandler = async (event, context) => 7;'),
  'after-maintenance': {
    files: {
      'package.json': '{"scripts": {"start": "node server.js"}}',
      'server.js': `require('http').createServer((_, response) => response.end('7')).listen(process.env.PORT, '127.0.0.1');`,
      'maintenance/index.html': 'back soon',
    },
    interlude: ['--static', 'maintenance'],
    answers: { '0.5.0': '7' },
  },
  'failing-build': {
    ...fromRevision3(FAILING_BUILD),
    answers: { '0.3.0': 'null', '0.5.0': 'null', new: '"production"' },
  },
  'failing-needed-build': fromRevision3(FAILING_BUILD, "const page = () => require('./dist/page.js');"),
  'failing-profile': fromRevision3({ '.profile': 'exit 1' }),
  'not-for-production': fromRevision3({}, "if (process.env.NODE_ENV === 'production') process.exit(1);"),
  'failing-release': fromRevision3({ Procfile: 'web: node server.js\nrelease: test -z "$NODE_ENV"' }),
  'selected-revision': {
    ...fromRevision3({ Procfile: 'web: node server.js\nrelease: test -z "$NODE_ENV"' }),
    flags: ['--runtime-revision', '3'],
    answers: { new: 'null' },
  },
  'configured-later': {
    ...fromRevision3({}, "if (process.env.NODE_ENV === 'production' && !process.env.KEY) process.exit(1);"),
    flags: ['--no-verify'],
    update: ['--env', 'KEY=1'],
    answers: { '0.3.0': 'null', '0.4.0': '"production"' },
  },
  'stale-runtime': {
    files: { 'app.py': SEVEN, 'runtime.txt': 'python-3.6.9' },
    answers: { '0.3.0': '7', '0.5.0': '7' },
  },
  'server-directory': {
    files: {
      'server.js': `require('http').createServer((_, response) => response.end(String(process.cwd() === __dirname)))
        .listen(process.env.PORT, '127.0.0.1');`,
    },
    flags: ['--serve', 'node server.js'],
    answers: { '0.2.0': 'false', new: 'true' },
  },
  'layer-file': {
    ...layered({
      'layer/python/rate.txt': 'a',
      'layer/python/shared/__init__.py': '',
      'layer/python/shared/rate.txt': 'b',
      'src/app.py': python(
        'import os, shared',
        'open("rate.txt").read() + open(os.path.dirname(__file__) + "/shared/rate.txt").read()',
      ),
    }),
    answers: { '0.2.0': '"ab"', '0.3.0': 'FileNotFoundError', '0.4.0': '"ab"', new: '"ab"' },
  },
  'layer-over-dependency': {
    ...layered({
      ...dependency('src'),
      'layer/python/dependency.py': 'IN_LAYER = True',
      'src/app.py': python(
        'import dependency, os',
        '[hasattr(dependency, "IN_LAYER"), "PYTHONPATH" in os.environ]',
      ),
    }),
    answers: {
      '0.2.0': '[true,true]',
      '0.3.0': '[false,false]',
      '0.4.0': '[false,true]',
      new: '[false,true]',
    },
  },
  'layer-in-own-package': {
    ...layered(
      {
        ...dependency('layer'),
        'layer/shop/prices.py': 'import dependency\nfrom shop import RATE',
        'src/shop/__init__.py': 'RATE = 7',
        'src/app.py': python('from shop import prices', 'prices.RATE'),
      },
      { metadata: 'BuildMethod: python3.11' },
    ),
    answers: { '0.2.0': '7', new: 'Runtime.ImportModuleError' },
  },
  'layer-imports-package': {
    ...layered(
      {
        'layer/nodejs/node_modules/common/index.js': 'module.exports = require("own");',
        'layer/nodejs/node_modules/common/modern.mjs': 'export { default } from "own";',
        'src/node_modules/own/index.js': 'module.exports = 7;',
        'src/app.mjs':
          'import a from "common"; import b from "common/modern.mjs";\nexport const handler = async () => [a, b];',
      },
      { runtime: 'nodejs' },
    ),
    answers: { '0.2.0': '[7,7]', '0.4.0': '[7,7]', new: '[7,7]' },
  },
  'file-system': {
    ...sam(
      { 'src/app.py': SEVEN },
      { properties: 'FileSystemConfigs: [{Arn: unused, LocalMountPath: /mnt/data}]' },
    ),
    answers: { new: REFUSED },
  },
  'esbuild-define': {
    project: 'serverless.yml',
    files: {
      'app.ts': 'export const handler = async () => 7;',
      'serverless.yml': `service: esbuild-define
provider: {name: aws, runtime: nodejs, timeout: 60}
plugins: [serverless-esbuild]
custom: {esbuild: {define: {DEBUG: "false"}}}
functions: {f: {name: esbuild-define-f, handler: app.handler}}`,
    },
    answers: { '0.2.0': '7' },
  },
  'serverless-script': {
    files: {
      'app.py': SEVEN,
      'serverless.js': 'module.exports = { service: "shop", provider: { name: "aws" }, functions: {} };',
    },
    answers: { '0.2.0': '7' },
  },
  'makefile-parent': {
    ...sam(
      {
        'src/app.py': SEVEN,
        'src/Makefile': 'build-F:\n\tcp app.py ../shared/util.py $(ARTIFACTS_DIR)\n',
        'shared/util.py': '',
      },
      { metadata: 'BuildMethod: makefile' },
    ),
    answers: { '0.2.0': '7', new: REFUSED },
  },
  'makefile-computed': {
    ...sam(
      {
        'src/app.py': SEVEN,
        'src/Makefile': 'build-F:\n\tcp app.py $(dir $(CURDIR))shared/util.py $(ARTIFACTS_DIR)\n',
        'shared/util.py': '',
      },
      { metadata: 'BuildMethod: makefile' },
    ),
    answers: { '0.2.0': '7', new: REFUSED },
  },
  'makefile-layer-script': {
    ...layered(
      {
        'src/app.py': python('import util', 'util.RATE'),
        'layer/python/util.py': 'RATE = 7',
        'layer/Makefile': 'build-L:\n\tsh build.sh\n',
        'layer/build.sh': 'cp -R ../shared "$ARTIFACTS_DIR/python"',
        'shared/util.py': 'RATE = 7',
      },
      { metadata: 'BuildMethod: makefile' },
    ),
    answers: { '0.2.0': '7', new: REFUSED },
  },
  'makefile-result': {
    ...sam(
      { 'src/app.py': SEVEN, 'src/Makefile': 'build-F:\n\tsed s/7/8/ app.py > $(ARTIFACTS_DIR)/app.py\n' },
      { metadata: 'BuildMethod: makefile' },
    ),
    answers: { '0.2.0': '7', '0.3.0': '8', '0.4.0': '8', new: '8' },
  },
  'condition-schedule': undecidedService(
    'condition-schedule',
    'events: [schedule: rate(1 day)]',
    'FEventsRuleSchedule1: {Condition: C}',
  ),
  'condition-url': undecidedService('condition-url', 'url: true', 'FLambdaFunctionUrl: {Condition: C}'),
  'condition-layer-arn': {
    ...undecidedService(
      'condition-layer-arn',
      'layers: [!If [C, "arn:aws:lambda:us-east-1:1:layer:a:1", !Ref AWS::NoValue]]',
    ),
    answers: { '0.2.0': '7' },
  },
  'condition-api': undecidedTemplate(
    'Events: {Get: {Type: HttpApi, Properties: {ApiId: !Ref A, Path: "/a/{id}", Method: get}}}',
    'A: {Type: AWS::Serverless::HttpApi, Condition: C}',
  ),
  'condition-layer': undecidedTemplate(
    'Layers: [!Ref L]',
    'L: {Type: AWS::Serverless::LayerVersion, Condition: C, Properties: {ContentUri: layer}}',
  ),
  'plain-resource': {
    ...sam(
      { 'src/app.py': SEVEN },
      {
        resource: `Old: {Type: AWS::Lambda::Function, Properties: {Runtime: nodejs18.x, Handler: index.handler, Role: unused,
    Code: {ZipFile: "exports.handler = async () => 1"}}}`,
      },
    ),
    answers: { '0.2.0': '7' },
  },
};
