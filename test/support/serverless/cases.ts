// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the variables of serverless.yml look like templates
/** The services that are compared with `serverless package`. */
import * as fc from 'fast-check';
import type { Files } from '../../unit/cli/projects/on-disk.ts';
import type { Flags, Json } from './framework.ts';

export interface Case {
  readonly service: Json;
  readonly files: Files;
  /** The service's directory among `files`. @default '.'. */
  readonly directory?: string;
  readonly flags?: Flags;
  readonly environment?: Readonly<Record<string, string>>;
  /** The framework's error, for a service that only fsched accepts. */
  readonly fails?: RegExp;
}

const SOURCES: Files = Object.fromEntries(
  `app.py .gitignore .hidden notes.md npm-debug.log billing/app.py billing/notes.md src/a.py src/.key src/test/b.py
  tests/c.py tests/data/d.json layer/python/shared.py layer/notes.md`
    .split(/\s+/)
    .map((path) => [path, `# ${path}`]),
);

const DOTENV: Files = {
  '.env':
    'HOST=orders.example\nURL="https://${HOST}/v1" # comment\nexport PORT=${PORT_OF_SHELL:-80}\nPRICE=\\$5\nLATE=$LAST\nLAST=${HOST:-none}',
};
const STAGED: Files = { ...DOTENV, '.env.live': 'HOST=live.example\nURL=https://$HOST/live' };
const FROM_DOTENV = Object.fromEntries(
  ['URL', 'PORT', 'PRICE', 'LATE', 'LAST'].map((name) => [name, `\${env:${name}, 'unset'}`]),
);

function service({ provider, fn, functions, ...rest }: Json): Json {
  return {
    service: 'shop',
    provider: { name: 'aws', runtime: 'python3.11', ...provider },
    functions: { fn: { handler: 'app.handler', ...fn }, ...functions },
    ...rest,
  };
}

const plain = (parts: Json, files: Files = {}, rest: Partial<Case> = {}): Case => ({
  service: service(parts),
  files: { ...SOURCES, ...files },
  ...rest,
});

/** The requirements have markers that never hold, so pip has nothing to fetch. */
const never = (name: string): string => `${name}; python_version < "3"\n`;
const python = (settings: Json) => ({
  plugins: ['serverless-python-requirements'],
  custom: {
    pythonRequirements: { pythonBin: 'python3', useStaticCache: false, useDownloadCache: false, ...settings },
  },
});

const CONDITIONS = { Live: { 'Fn::Equals': ['${sls:stage}', 'live'] } };
const OVERRIDE = {
  Properties: { Handler: 'src/a.main', Timeout: 11, Environment: { Variables: { OWN: 'overridden' } } },
};

export const CASES: Readonly<Record<string, Case>> = {
  // Version 4 expands nothing.
  '.env is expanded': plain({ useDotenv: true, provider: { environment: FROM_DOTENV } }, DOTENV),
  // Version 4 loads .env as well.
  ".env.STAGE replaces .env, and the shell's variables win": plain(
    { useDotenv: true, provider: { environment: FROM_DOTENV } },
    STAGED,
    { flags: { stage: 'live' }, environment: { HOST: 'shell.example' } },
  ),
  // Version 4 loads it.
  '.env is not loaded without useDotenv': plain({ provider: { environment: FROM_DOTENV } }, DOTENV),
  'the dotenv plugin sets variables, but too late for ${env:}': plain(
    {
      plugins: ['serverless-dotenv-plugin'],
      custom: { dotenv: { exclude: ['PRICE'] } },
      provider: { environment: { HOST: 'provider' } },
      fn: { environment: { PORT: 'own', SEEN: "${env:URL, 'unset'}" } },
      package: { patterns: ['.env*'] },
    },
    STAGED,
    { flags: { stage: 'live' } },
  ),
  'a pattern includes .env': plain(
    { useDotenv: true, package: { patterns: ['!**', 'app.py', '.env', 'serverless.yml'] } },
    STAGED,
  ),
  'patterns that reach outside the service': plain(
    {
      package: {
        patterns: [
          '../../*.py',
          '../../tests/**',
          '!../../tests/data/**',
          '../*.md',
          '!**/c.py',
          '../none/**',
        ],
      },
    },
    { 'billing/api/own.py': '' },
    { directory: 'billing/api' },
  ),
  'patterns that name directories': plain({
    package: {
      exclude: ['billing'],
      patterns: ['!tests', '!src/test/', '!lay*', 'tests/data', '!**/python'],
    },
  }),
  // Version 4 does this without the plugin, if `custom.pythonRequirements` is set.
  'fileName selects the requirements': plain(python({ fileName: 'live.txt' }), {
    'requirements.txt': never('base'),
    'live.txt': `-r requirements.txt\n${never('live')}`,
  }),
  'module selects the code and the requirements': plain(
    {
      ...python({}),
      package: { individually: true, patterns: ['!billing/*.md'] },
      fn: { module: 'billing' },
    },
    { 'requirements.txt': never('top'), 'billing/requirements.txt': never('billing') },
  ),
  'module is ignored in a shared package': plain({ ...python({}), fn: { module: 'billing' } }),
  'an unstated stage has no value in the framework': plain(
    { provider: { environment: { TABLE: 'orders-${self:provider.stage}' } } },
    {},
    { flags: { stage: 'live' }, fails: /Value not found at "self" source/ },
  ),
  'an unstated stage or region yields to a fallback': plain(
    { provider: { environment: { S: "${self:provider.stage, 'x'}", R: "${self:provider.region, 'x'}" } } },
    {},
    { flags: { stage: 'live', region: 'eu-west-1' } },
  ),
  'a stated stage or region does not follow the flags': plain(
    {
      provider: {
        stage: 'own',
        region: 'us-west-2',
        environment: { A: '${self:provider.stage} ${self:provider.region} ${sls:stage} ${aws:region}' },
      },
    },
    {},
    { flags: { stage: 'live', region: 'eu-west-1' } },
  ),
  'a false condition leaves a function out': plain({
    functions: {
      report: { handler: 'app.report', condition: 'Live', events: [{ schedule: 'rate(2 days)' }] },
    },
    resources: {
      Description: 'text',
      Conditions: CONDITIONS,
      extensions: { ReportEventsRuleSchedule1: { Condition: 'Live' } },
    },
  }),
};

const maybe = <T>(...values: T[]) => fc.constantFrom<T | undefined>(undefined, ...values);
const some = <T>(values: T[], maxLength: number) => fc.shuffledSubarray(values, { maxLength });

const GLOBS = [
  '**/*.md',
  'src/**',
  './src/test/**',
  'tests',
  'tests/*',
  '{billing,tests}/**',
  // Unlike the framework, fsched packs no .env file for `**/.*`.
  '**/.{g,h,k}*',
  'src/*.py',
  '**/test',
];
const PATTERNS = fc.record({
  exclude: some([...GLOBS, '!src/a.py', '!.gitignore'], 2),
  include: some(GLOBS, 1),
  patterns: some([...GLOBS, ...GLOBS.map((glob) => `!${glob}`), '!**', '.env'], 4).map((globs) => [
    ...globs,
    'app.py',
    'python/*',
  ]),
  individually: maybe(true, false),
});

const EVENTS = [
  { http: 'GET /users/{id}' },
  { http: { method: 'any', path: '/', cors: true } },
  { http: { method: 'post', path: '/keyed/', private: true } },
  { http: { method: 'put', path: 'iam', authorizer: 'aws_iam' } },
  { httpApi: '*' },
  { httpApi: 'DELETE /items/{proxy+}' },
  { httpApi: { method: '*', path: '/signed', authorizer: { type: 'aws_iam' } } },
  { schedule: 'rate(5 minutes)' },
  { schedule: { rate: ['rate(2 hours)', 'rate(3 days)'], enabled: false, input: { body: '{"a": 1}' } } },
  { schedule: { rate: 'rate(4 hours)', method: 'scheduler', input: { stage: '${sls:stage}' } } },
  { eventBridge: { schedule: 'rate(7 minutes)', input: { body: '{"a": 1}' } } },
];

const LIMITS = { memorySize: maybe(256, 512), timeout: maybe(3, 20), runtime: maybe('python3.10') };

export const COMBINATIONS: fc.Arbitrary<Case> = fc
  .record({
    flags: fc.record({ stage: maybe('live'), region: maybe('eu-west-1') }),
    environment: fc.constantFrom<Record<string, string>>(
      {},
      { HOST: 'shell.example', PORT_OF_SHELL: '8080' },
    ),
    useDotenv: maybe(true),
    package: PATTERNS,
    provider: fc.record({
      ...LIMITS,
      runtime: fc.constant('python3.11'),
      stage: maybe('live', "${opt:stage, 'test'}"),
      httpApi: maybe({ payload: '1.0' }),
    }),
    fn: fc.record({
      ...LIMITS,
      name: maybe('named-${sls:stage}'),
      reservedConcurrency: maybe(4),
      url: maybe<Json>(true, { authorizer: 'aws_iam' }),
      httpApi: maybe({ payload: '1.0' }, { payload: '2.0' }),
      package: PATTERNS,
      layers: maybe([{ Ref: 'SharedLambdaLayer' }]),
      events: some<Json>(EVENTS, 6),
    }),
    overrides: maybe<Json>(
      { Resources: { FnLambdaFunction: OVERRIDE } },
      { extensions: { FnLambdaFunction: OVERRIDE } },
    ),
  })
  .map(({ flags, environment, provider, fn, overrides, ...rest }) =>
    plain(
      {
        ...rest,
        params: { default: { size: 'small' }, live: { size: 'large' } },
        provider: {
          ...provider,
          environment: { ...FROM_DOTENV, OWN: 'provider', SIZE: '${param:size} in ${aws:region}' },
        },
        fn: { ...fn, environment: { OWN: 'own', COUNT: 3, PARAMETER: { Ref: 'Level' } } },
        functions: {
          'only_live-fn': {
            handler: 'billing/app.handler',
            condition: 'Live',
            environment: { PEER: { Ref: 'FnLambdaFunction' } },
          },
        },
        layers: { shared: { path: 'layer' } },
        resources: {
          Parameters: { Level: { Type: 'String', Default: 'info' } },
          Conditions: CONDITIONS,
          ...overrides,
        },
      },
      rest.useDotenv ? STAGED : {},
      { flags, environment },
    ),
  );
