/** The decisions of builds and releases by themselves, including each step that can fail. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runsOn, systemOf } from '../../../../../node/base/lib/system-platform.ts';
import { unconfirmedUntilMs } from '../../../../../node/cluster/state/releases.ts';
import { findProduct, retainProduct } from '../../../../../node/master/functions/build-products.ts';
import { buildCode } from '../../../../../node/master/functions/deploy-code-build.ts';
import { inspectSource } from '../../../../../node/master/functions/inspect-source.ts';
import { MAX_PROCFILE_BYTES, withProcfile } from '../../../../../node/master/functions/procfile.ts';
import { ReleaseService } from '../../../../../node/master/functions/release-service.ts';
import { unusedBuilds } from '../../../../../node/master/functions/unused-builds.ts';
import { MAX_GRACE_MS } from '../../../../../protocols/schema/function.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';

const SPEC = { id: 'r', purpose: 'release', timeLimitMs: 90_000 };
const RUN = {
  spec: SPEC,
  state: 'lost',
  assignment: { node: 'n', atMs: 1 },
  result: null,
  error: null,
  startedAtMs: 2,
  finishedAtMs: 3,
};

test('only an assigned release command that ended without a report may still be executing', () => {
  const until = (changes: object) => unconfirmedUntilMs({ ...RUN, ...changes } as never);
  assert.deepEqual(
    [{}, { state: 'cancelled', startedAtMs: null }, { startedAtMs: null, finishedAtMs: null }].map(until),
    [2, 3, 1].map((sinceMs) => sinceMs + 90_000 + MAX_GRACE_MS),
  );
  assert.deepEqual(
    [{ state: 'failed' }, { assignment: null }, { result: {} }, { spec: {} }].map(until),
    [0, 0, 0, 0],
  );
});

/** A service whose commands end as `ending` says, unless a step has a result in `steps`. */
function setUp(ending: object, steps: Record<string, unknown> = {}) {
  const clock = new FakeClock();
  const runs: { spec: { argv: string[] } }[] = [];
  const reported: (string | null)[] = [];
  const members = new Map([['n', { id: 'n', name: 'north' }]]);
  const submit = async (_task: unknown, spec: { argv: string[] }) => {
    const startedAtMs = clock.nowMs() - MAX_GRACE_MS;
    runs.push({ ...RUN, spec: { ...SPEC, ...spec }, ...{ startedAtMs }, ...ending });
    return steps.submit ?? succeed(runs.at(-1));
  };
  const service = new ReleaseService(
    { buildTimeLimitMs: 90_000 } as never,
    {
      ...{
        clock,
        random: { id: () => 'id' },
        isExecuting: async () => null,
        finished: async () => steps.finished,
      },
      stateStore: { runs: () => runs, member: (id: string) => members.get(id) },
      commands: { find: async () => steps.find ?? succeed(undefined), submit },
    } as never,
  );
  const release = async (command = 'migrate', deployment = {}) => {
    const onRun = (id: string | null) => void reported.push(id);
    const answer = await service.release({ name: 'f', deployment } as never, {
      command,
      jobId: undefined,
      onRun,
    });
    return answer.ok ? 'released' : answer.error.message;
  };
  return { service, release, runs, reported, members };
}

test('a failed release says how its command ended', async () => {
  for (const [ending, expected] of [
    [{ state: 'timed_out' }, /--build-time-limit-ms \(90 s\)/],
    [{ state: 'lost' }, /may have run in part/],
    [{ state: 'failed', error: 'exit 3' }, /unchanged: exit 3/],
    [{ state: 'cancelled' }, /unchanged: cancelled/],
  ] as const) {
    const { release, reported } = setUp(ending);
    assert.match(await release(), expected);
    assert.deepEqual(reported, [null, 'r']);
  }
});

test('a failure of any step is passed on, and a stopped master submits nothing', async () => {
  for (const step of ['find', 'submit', 'finished'])
    assert.equal(await setUp({ state: 'running' }, { [step]: fail({ message: step }) }).release(), step);
  const { service, release, runs } = setUp({ state: 'running' }, { finished: fail({ message: 'gone' }) });
  assert.deepEqual([await release(), await release(), runs.length], ['gone', 'gone', 1]);
  service.stop();
  assert.match(await release(), /the master changed/);
  runs.length = 0;
  assert.match(await release(), /the master changed/);
  assert.deepEqual(runs, []);
});

test('a release behind a silent node says how long to wait, and starts once that node is removed', async () => {
  const { release, runs, members } = setUp({});
  await release();
  assert.match(await release(), /on north.* wait 2 min$/);
  members.clear();
  await release();
  assert.equal(runs.length, 2);
});

test('only plain words in an image run without a shell', async () => {
  const { release, runs } = setUp({ state: 'succeeded' });
  await release('app  migrate', { image: {} });
  await release('app $X', { image: {} });
  await release('app migrate');
  assert.deepEqual(
    runs.map(({ spec }) => spec.argv),
    [
      ['app', 'migrate'],
      ['/bin/sh', '-c', 'app $X'],
      ['/bin/sh', '-c', 'app migrate'],
    ],
  );
});

test('the largest Procfile is read, and its warnings stay short', () => {
  const lines = Array.from({ length: 200 }, (_, at) => `type${at}: a\nbroken\n`).join('');
  const read = withProcfile({}, Buffer.from(`web: a\n${lines}`.padEnd(MAX_PROCFILE_BYTES, '\n')), {
    own: null,
    revision: 3,
  });
  assert.ok(read.ok);
  assert.match(read.value.warnings.join(), /^line 3 of.*not type0, /);
  assert.doesNotMatch(read.value.warnings.join(), /line 99 |type99/);
});

test("a product replaces only its function's earlier one of that stage, and a tenant finds its own newest", async () => {
  const file = (sha256: string, uploadedAtMs: number, product = {}, tenant = 'a') => ({
    ...{ sha256, size: 1, tenant, uploadedAtMs },
    product: { functionName: 'f', stage: 'code', key: 'k', ...product },
  });
  const files = [
    file('old', 1),
    file('new', 3),
    file('g', 2, { functionName: 'g' }),
    file('lock', 4, { stage: 'lock', key: 'l' }),
    file('b', 5, {}, 'b'),
  ];
  for (const [featureLevel, expected] of [
    [4, []],
    [5, ['file-put', 'old']],
  ] as const) {
    const proposed: string[] = [];
    const propose = ({ type, sha256 }: { type: string; sha256?: string }) => proposed.push(sha256 ?? type);
    const store = {
      stateStore: { featureLevel, files: { all: () => files } },
      propose,
      clock: new FakeClock(),
    } as never;
    const [owner, blob] = [
      { name: 'f', tenant: 'a' },
      { sha256: 'new', size: 1 },
    ];
    await retainProduct(store, owner, { stage: 'code', key: 'k' }, blob);
    assert.deepEqual([proposed, findProduct(store, owner, 'k')], [expected, blob]);
  }
});

test('a build is advised for each project that nothing builds', async () => {
  for (const [text, expected] of [
    ['{"scripts": {"build": "b"}}', 2],
    ['{"scripts": {}}', 1],
    ['{', 1],
  ] as const) {
    const files = { paths: ['go.mod', 'pom.xml'], read: async () => Buffer.from(text) };
    assert.equal((await unusedBuilds(files, 'pom.xml')).length, expected);
  }
});

test('built code runs on its own system, and on a glibc of the same architecture that is not older', () => {
  assert.deepEqual(['node-24-x86_64-musl', 'pypy-3-11-x86_64-musl'].map(systemOf), [
    'x86_64-musl',
    'x86_64-musl',
  ]);
  for (const [built, own, expected] of [
    ['x-glibc2.9', 'x-glibc2.36', true],
    ['x-glibc2.36', 'x-glibc2.36.9000', true],
    ['x-glibc2.36', 'x-glibc2.9', false],
    ['x-glibc2.36', 'y-glibc2.36', false],
    ['x-glibc2.36', 'x-musl', false],
    ['x-musl', 'x-glibc2.36', false],
    ['x-musl', 'x-musl', true],
  ] as const)
    assert.equal(runsOn(built, own), expected, `${built} on ${own}`);
});

function inspect(files: Readonly<Record<string, string>>, config: object = {}) {
  const read = async (path: string) => (files[path] === undefined ? null : Buffer.from(files[path]));
  const options = { revision: 3 } as never;
  return inspectSource({ paths: Object.keys(files), read }, 'f.zip', { build: 'make', ...config }, options);
}

test('a build gets the named runtime, or else Python if the source has its handler or its dependencies', async () => {
  const [python, needs] = [{ 'app.py': 'def handler(event): pass' }, { 'requirements.txt': 'flask' }];
  for (const [files, config, expected] of [
    [{ Makefile: '' }, {}, /^node false f$/],
    [{ Makefile: '' }, { runtime: 'python3.11', name: 'g' }, /^python false g$/],
    [python, {}, /^python false/],
    [{ ...python, ...needs }, {}, /^python true/],
    [needs, { handler: 'later.handler' }, /^python true/],
    [needs, { handler: 'later.handler', runtime: 'nodejs22.x' }, /^node false/],
    [
      { 'index.mjs': 'export const handler = () => 1', 'package.json': '{"dependencies": {"a": "1"}}' },
      {},
      /^node false/,
    ],
    [{ 'pyproject.toml': '[project' }, { handler: 'later.handler' }, /pyproject.toml/],
  ] as const) {
    const found = await inspect(files, config);
    assert.match(
      found.ok
        ? `${found.value.runtime} ${found.value.declared !== null} ${found.value.fields.name}`
        : found.error,
      expected,
    );
  }
});

test("a build gets the interpreter version and the dependencies that lie beside the source's handler", async () => {
  const app = { 'api/app.py': 'def handler(event): pass' };
  const pinned = { 'api/.python-version': '3.12', 'api/requirements.txt': 'flask' };
  for (const [files, config, expected] of [
    [{ Makefile: '' }, {}, ['f.zip', 'node', '', undefined]],
    [{ Makefile: '' }, { runtime: 'provided.al2023' }, ['f.zip', 'node', '', undefined]],
    [{ Makefile: '' }, { runtime: 'nodejs22.x' }, ['f.zip', 'node', '==22.*', undefined]],
    [{ 'requirements.txt': 'flask' }, { handler: 'later.handler' }, ['f.zip', 'python', '', 'python']],
    [{ ...app, ...pinned }, { handler: 'api/app.handler' }, ['api/app.py', 'python', '==3.12.*', 'python']],
    [{ ...app, 'fsched.json': '{' }, { handler: 'api/app.handler' }, ['api/app.py', 'python', '', undefined]],
  ] as const) {
    const found = await inspect(files, config);
    assert.ok(found.ok, JSON.stringify(found));
    const { fields, runtimeChoice, declared } = found.value;
    const { runtime, versions } = runtimeChoice?.requirement ?? {};
    assert.deepEqual([fields.entry, runtime, versions, declared?.runtime], expected);
  }
  assert.match(
    JSON.stringify(await inspect(app, { min_instances: 3, max_instances: 2 })),
    /"error":.*instances/,
  );
});

test('a Procfile is said to replace a web application only if it has a web command', () => {
  const own = { handler: 'index.default', isWebApplication: true };
  const read = (text: string) => withProcfile({}, Buffer.from(text), { own, revision: 3 });
  assert.deepEqual(read('release: a'), succeed({ config: { release: 'a' }, warnings: [] }));
  assert.match(JSON.stringify(read('web: a')), /"serve":"a".*--handler index.default/);
});

test('no build starts without a node, sealed secrets and a committed task', async () => {
  const draft = { pendingBuild: { runtime: 'node' }, task: { deployment: {} }, declared: null, secrets: [] };
  for (const [fault, expected] of [
    [{ nodes: () => [] }, /no node with node accepts runs/],
    [{ secretService: { seal: () => fail({ message: 'no key' }) } }, /no key/],
    [{ propose: () => fail({ code: 'BUSY' }) }, /waiting for a quorum/],
    [{ propose: () => succeed({ ok: false }) }, /key/],
  ] as const) {
    const deps = {
      nodes: () => [{ platforms: { node: 'node-24-x86_64-musl' } }],
      builds: { findCode() {}, buildCode: assert.fail },
      secretService: { seal: () => succeed([]) },
      ...fault,
    };
    const options = { secretKey: null } as never;
    assert.match(JSON.stringify(await buildCode(draft as never, options, deps as never)), expected);
  }
});
