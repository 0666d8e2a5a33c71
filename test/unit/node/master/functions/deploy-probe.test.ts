/** Which servers get a request before they go live, and what follows from the answer. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { LoadResult } from '../../../../../node/master/budgets/version-loader.ts';
import {
  beginProbe,
  guessedServer,
  withCandidates,
} from '../../../../../node/master/functions/deploy-probe.ts';
import type { Guess } from '../../../../../node/master/functions/deploy-types.ts';
import { verifyVersion } from '../../../../../node/master/functions/deploy-verification.ts';
import { SUPPORTED_LEVEL } from '../../../../../protocols/schema/features.ts';
import type { Task } from '../../../../../protocols/schema/task.ts';
import { imageVariant } from '../../../../support/builders/images.ts';
import { assignment, spec, TASK } from '../../cluster/state/fixtures.ts';
import { setUpStages } from './stages-fixture.ts';

const DETECTED = { 'a.js': '', 'package.json': '{"scripts": {"start": "node a.js"}}' };
const PROCFILE = { 'a.js': '', Procfile: 'web: node a.js' };
const HANDLER = { 'app.py': 'def handler(event): pass' };
const SITE = { 'index.html': '' };
const returning = (status: number) => ({ environment: { STATUS: String(status) } });
const GUESS = { isDeclared: false, others: [{ flags: "--serve 'node b.js'", source: 'b.js' }] };
const HTTP = { runtime: 'http', file: 'a.js', name: 'server' } as const;
const SERVER: Task = { ...TASK, deployment: { handler: { ...HTTP, command: 'a' }, dependencies: null } };
const stopped = new AbortController().signal;

function setUp(t: TestContext) {
  const stages = setUpStages(t);
  stages.apply({ type: 'feature-level', level: SUPPORTED_LEVEL, members: [] });
  return { ...stages, asked: () => stages.probed.splice(0).map(({ version }) => version) };
}

test('only a server whose command was not given gets a request', async (t) => {
  const { deploy, update, asked } = setUp(t);
  await deploy(DETECTED, {});
  assert.deepEqual(asked(), [1], 'a start script');
  await deploy(DETECTED, { health_path: '/up' }, { keepsSettings: true });
  assert.deepEqual(asked(), [2], 'with kept settings and a health path');
  assert.deepEqual(await update(returning(500)), ['UNPROCESSABLE']);
  assert.deepEqual(asked(), [3, 2], 'an update, and then the version that it would replace');
  await deploy(DETECTED, returning(501), { verify: false });
  await deploy(DETECTED, { serve: 'node a.js' });
  await deploy({ ...DETECTED, 'fsched.json': '{"serve": "node ./a.js"}' }, {});
  await deploy(HANDLER, { name: 'handler' });
  await deploy(SITE, { name: 'site' });
  assert.deepEqual(asked(), []);
  await deploy(DETECTED, { name: 'copied', serve: 'npm start' });
  assert.deepEqual(asked(), [1], "a candidate's command that the user copied");
});

test("an update of a Procfile's server is reported, and one of a given command gets no request", async (t) => {
  const { deploy, update, asked, said } = setUp(t);
  await deploy(PROCFILE, {});
  assert.deepEqual(await update(returning(500)), [2]);
  assert.match(said(), /is live, but does not answer/);
  await deploy({ ...DETECTED, 'fsched.json': '{"serve": "node ./a.js"}' }, returning(200));
  asked();
  assert.deepEqual([await update(returning(500)), asked()], [[4], []]);
});

test('a rollback is reported, but not refused, if its front page fails by now', async (t) => {
  const { deploy, functions, live } = setUp(t);
  await deploy(DETECTED, {});
  await deploy(DETECTED, returning(500), { verify: false });
  const from = live().id;
  await deploy(DETECTED, returning(200));
  const { name } = live();
  const back = await functions.service.deploy({
    tenant: 'default',
    name,
    from,
    changes: {},
    mayKeepSecrets: true,
  });
  assert.match(back.ok ? back.value.warnings.join() : back.error.message, /is live, but does not answer/);
});

test('a server gets its request after a derived, a given or a skipped build', async (t) => {
  const { deploy, script, asked } = setUp(t);
  const files = { 'a.js': '', 'package.json': '{"scripts": {"build": "tsc", "start": "node a.js"}}' };
  script.built = files;
  assert.deepEqual(await deploy(files, { name: 'derived' }), [1, 'build']);
  assert.deepEqual(asked(), [1], 'derived');
  await deploy(files, { name: 'given', build: 'make' });
  assert.deepEqual(asked(), [1], 'given');
  script.fails = 'build';
  assert.deepEqual(await deploy({ ...files, ...PROCFILE, 'b.txt': '' }, { name: 'skipped' }), [1, 'build']);
  assert.deepEqual(asked(), [1], 'skipped');
});

for (const [previous, files, config, expected] of [
  ['a server that answers', DETECTED, {}, 'UNPROCESSABLE'],
  ['a server that returns 404', DETECTED, returning(404), 'UNPROCESSABLE'],
  ['a server that cannot be asked', DETECTED, returning(0), 'UNPROCESSABLE'],
  ['a server that no node can load', DETECTED, { environment: { LOAD: 'no-node' } }, 'UNPROCESSABLE'],
  ['a static site', SITE, {}, 'UNPROCESSABLE'],
  ['a handler that loads', HANDLER, {}, 'UNPROCESSABLE'],
  ['a server that fails too', DETECTED, returning(502), 2],
  ['a handler that does not load', HANDLER, { environment: { LOAD: 'failed' } }, 2],
  ['a plain program', { 'a.sh': '' }, { command: 'sh a.sh' }, 2],
] as const)
  test(`a guess that returns 500 ${expected === 2 ? 'replaces' : 'does not replace'} ${previous}`, async (t) => {
    const { deploy, said, stateStore } = setUp(t);
    assert.deepEqual(await deploy(files, config, { verify: false }), [1]);
    assert.deepEqual(await deploy(DETECTED, returning(500), { removed: ['environment.LOAD'] }), [expected]);
    assert.match(said(), /GET \/ returned 500.*\nTraceback/s);
    assert.ok(!stateStore.tasks().some(({ staged }) => staged));
  });

test('a first version, an unchanged one and a Procfile go live without an answer', async (t) => {
  const { deploy, said, live, asked, apply } = setUp(t);
  assert.deepEqual(await deploy(DETECTED, returning(500)), [1]);
  assert.match(said(), /returned 500.*Traceback$/s, 'the report is the last warning');
  const { sha256 } = live();
  apply({ type: 'file-put', file: { tenant: 'default', sha256, size: 3, uploadedAtMs: 0 } });
  assert.deepEqual(await deploy(DETECTED, returning(500), { sha256 }), [1]);
  assert.deepEqual(asked(), [1, 1]);
  assert.deepEqual(await deploy(DETECTED, {}), [2]);
  assert.deepEqual(await deploy(PROCFILE, returning(500)), [3]);
  assert.match(said(), /returned 500/);
});

test("the report hides the values of the version's secrets", async (t) => {
  const { deploy, said } = setUp(t);
  const secrets = [{ name: 'KEY', value: Buffer.from('Traceback') }];
  assert.deepEqual(await deploy(DETECTED, returning(500), { secrets }), [1]);
  assert.match(said(), /\n\[secret\]$/);
});

test('404 is refused only if another start command had a page there', async (t) => {
  const { deploy, asked } = setUp(t);
  const other = (name: string, status: number) =>
    deploy({ ...DETECTED, 'b.js': '' }, { name, serve: 'node b.js', ...returning(status) });
  await deploy(DETECTED, {});
  assert.deepEqual(await deploy(DETECTED, returning(404)), [2], 'the same command');
  assert.deepEqual(asked(), [1, 2], 'the previous version is not asked');
  await other('page', 302);
  assert.deepEqual(await deploy(DETECTED, { name: 'page', ...returning(404) }), ['UNPROCESSABLE']);
  await other('api', 400);
  assert.deepEqual(await deploy(DETECTED, { name: 'api', ...returning(404) }), [2]);
});

test('a refusal has no reason for which a client would build the Dockerfile', async (t) => {
  const { deploy, functions, requestFor } = setUp(t);
  await deploy(DETECTED, {});
  const refused = await functions.service.deploy(requestFor(DETECTED, returning(500)));
  assert.equal(refused.ok ? 'deployed' : refused.error.reason, undefined);
});

test('a version without an answer does not replace one that went live during its preparation', async (t) => {
  const { deploy, functions, requestFor } = setUp(t);
  const other = await functions.service.prepare(requestFor(DETECTED, {}));
  const broken = await functions.service.prepare(requestFor(DETECTED, returning(500)));
  assert.ok(other.ok && broken.ok);
  assert.ok((await functions.service.commit([other.value])).ok);
  const committed = await functions.service.commit([broken.value]);
  assert.equal(committed.ok || committed.error.code, 'CONFLICT');
  assert.deepEqual(await deploy(DETECTED, returning(500)), ['UNPROCESSABLE']);
});

test('a previous version with a volume is asked before the release command', async (t) => {
  const { deploy, probed } = setUp(t);
  const config = { volumes: ['data:data'], release: 'migrate' };
  assert.deepEqual(await deploy(DETECTED, config), [1, 'release']);
  assert.deepEqual(await deploy(DETECTED, { ...config, ...returning(500) }), ['UNPROCESSABLE', 'release']);
  assert.deepEqual(probed.slice(1), [
    { version: 1, runs: 1 },
    { version: 2, runs: 2 },
  ]);
});

test('candidates are offered after 404 and 5xx, and a 404 without any is not reported', async () => {
  const findings = async (status: number, guess: Guess = GUESS) => {
    const problem = status < 500 ? null : 'p';
    const probe = async () => ({ status, problem, wasSent: true, body: '', output: '' });
    const deps = { load: () => assert.fail(), probe, stopped };
    const found = await (await beginProbe(SERVER, guess, { previous: undefined, secrets: [] }, deps))();
    assert.ok(found.ok);
    return { candidates: found.value.candidates, warns: found.value.warning?.includes('node b.js') ?? null };
  };
  assert.deepEqual(await findings(200), { candidates: [], warns: null });
  assert.deepEqual(await findings(404), { candidates: GUESS.others, warns: true });
  assert.deepEqual(await findings(500), { candidates: GUESS.others, warns: true });
  assert.deepEqual(await findings(404, { ...GUESS, others: [] }), { candidates: [], warns: null });
  const withPages = { ...GUESS, others: [], hasPages: true };
  assert.equal((await findings(404, withPages)).warns, false, 'a warning without candidates');
  assert.equal((await findings(200, withPages)).warns, null);
});

test('a page that lacks its scripts goes live with a warning, without secrets, and with the candidates', async () => {
  const flaw = { summary: 'it lacks scripts', addresses: ['/hunter22/a.js (404)', 'b', 'c', 'd', 'e'] };
  const probe = async () => ({ status: 200, problem: null, wasSent: true, body: '', output: '', flaw });
  const secrets = [{ name: 'PREFIX', value: Buffer.from('hunter22') }];
  const deps = { load: () => assert.fail(), probe, stopped };
  const found = await (await beginProbe(SERVER, GUESS, { previous: TASK, secrets }, deps))();
  assert.ok(found.ok);
  assert.partialDeepStrictEqual(found.value, { answered: true, candidates: GUESS.others });
  assert.match(
    found.value.warning ?? '',
    /live, but it lacks scripts\n\/\[secret]\/a\.js \(404\)\nb\nc\nd\nor deploy/,
  );
});

test('a server that does not start is offered the other candidates', async () => {
  const offered = async (result: LoadResult) => {
    const verdict = await verifyVersion(
      SERVER,
      { ...TASK, id: 'old' },
      { load: async () => result, stopped },
    );
    assert.ok(!verdict.ok);
    return withCandidates(verdict.error, GUESS).candidates?.map(({ flags }) => flags);
  };
  const error = { type: 'Runtime.ExitError', message: '', stack: '' };
  assert.deepEqual(await offered({ type: 'failed', error, output: '' }), ["--serve 'node b.js'"]);
  assert.equal(await offered({ type: 'no-node', reason: 'r' }), undefined, "the cluster's own problem");
});

test('the server of a Dockerfile is a guess, but other images, handlers, sites and workers are none', () => {
  const image = { sha256: TASK.sha256, variants: [imageVariant()] };
  const fileName = 'built-from-Dockerfile.tar';
  const built: Task = { ...TASK, fileName, deployment: { handler: HTTP, dependencies: null, image } };
  const newImage = { image, file: built, manifest: null, defaultName: 'f', warnings: [] };
  assert.deepEqual(guessedServer(built, { newImage }), { isDeclared: false, others: [] });
  assert.equal(guessedServer(built, {}), undefined, 'an update');
  assert.equal(guessedServer({ ...built, fileName: 'a.tar' }, { newImage }), undefined, 'a given image');
  assert.equal(guessedServer({ ...built, settings: { serve: 'a' } }, { newImage }), undefined, '--serve');
  for (const handler of [HTTP, { ...HTTP, site: { directory: '.' } }, { ...HTTP, runtime: 'node' }] as const)
    assert.equal(
      guessedServer({ ...TASK, deployment: { handler, dependencies: null } }, { guess: GUESS }),
      undefined,
    );
});

test('an update or a rollback of a version that did not answer repeats the request', async (t) => {
  const { deploy, update, asked, said, live } = setUp(t);
  await deploy(DETECTED, returning(500));
  const broken = live().id;
  await update({ environment: { OTHER: '1' } });
  assert.match(said(), /returned 500/);
  await update(returning(200));
  await update({ environment: { OTHER: '2' } });
  assert.deepEqual(asked(), [1, 2, 3]);
  assert.deepEqual(await update({}, { from: broken }), [5]);
  assert.match(said(), /returned 500/);
});

test("a candidate's command that the user gives is refused only in place of another command", async (t) => {
  const { deploy } = setUp(t);
  await deploy(DETECTED, { serve: 'node a.js' });
  assert.deepEqual(await deploy(DETECTED, { serve: 'npm start', ...returning(500) }), ['UNPROCESSABLE']);
  assert.deepEqual(await deploy(DETECTED, { serve: 'npm start' }), [2]);
  assert.deepEqual(await deploy(DETECTED, { serve: 'npm start', ...returning(500) }), [3]);
});

test('a master that stops during the request deploys nothing', async () => {
  const probe = async () => ({ status: 200, problem: null, wasSent: true, body: '', output: '' });
  const deps = { probe, load: async () => assert.fail(), stopped: AbortSignal.abort() };
  const finish = await beginProbe(SERVER, GUESS, { previous: undefined, secrets: [] }, deps);
  assert.equal((await finish()).ok, false);
});

test('a handler that goes live although it fails to load is unanswered, until a deploy loads it', async (t) => {
  const { deploy, update, live, unanswered, loads } = setUp(t);
  assert.deepEqual(await deploy(HANDLER, { environment: { LOAD: 'failed' } }), [1]);
  assert.equal(unanswered.get(live().id), 'its handler failed to load');
  await update({}, { verify: false });
  assert.equal(unanswered.has(live().id), true, 'without a check');
  delete loads.failed;
  assert.deepEqual(await update({}), [1]);
  assert.equal(unanswered.has(live().id), false);
});

test('the stages that need the volume name the runs that have it', async (t) => {
  const { deploy, live, apply, script, functions, requestFor } = setUp(t);
  const config = { volumes: ['data:data'], release: 'migrate' };
  await deploy(HANDLER, config);
  script.isManual = true;
  apply({ type: 'run-create', spec: spec('dump', { taskId: live().id }), assignment: assignment() });
  script.isManual = false;
  const awaited = new Map<string, unknown>();
  await functions.service.deploy(requestFor(HANDLER, config), ({ stage, awaitedRuns }) =>
    awaited.set(stage, awaitedRuns),
  );
  assert.deepEqual(Object.fromEntries(awaited), { release: ['dump'], verify: ['dump'] });
});

test("a page's status selects the corrections, also of a refused version", async (t) => {
  const { deploy, said } = setUp(t);
  const files = { ...DETECTED, 'alembic.ini': '' };
  const correction = /or deploy with --release 'alembic upgrade head'/;
  await deploy(files, { name: 'live', ...returning(500) });
  assert.match(said(), correction);
  await deploy(files, { name: 'other', ...returning(502) });
  assert.doesNotMatch(said(), correction);
  await deploy(files, {});
  assert.deepEqual(await deploy(files, returning(500)), ['UNPROCESSABLE']);
  assert.match(said(), correction);
});

test('a server that exits before it is healthy is told its missing variable, and one that hangs is not', async (t) => {
  const { deploy, said, loads } = setUp(t);
  const advises = async (type: string): Promise<boolean> => {
    const error = { type, message: 'the server exited with status 1 before it was healthy', stack: '' };
    loads.ends = { type: 'failed', error, output: "KeyError: 'API_KEY'" };
    await deploy(DETECTED, { health_path: '/up', environment: { LOAD: 'ends' } });
    return said().includes('it seems to need API_KEY');
  };
  assert.equal(await advises('Runtime.ExitError'), true);
  assert.equal(await advises('Sandbox.Timedout'), false);
});

test('a header rule that older nodes would ignore waits for their upgrade', async (t) => {
  const files = { 'a.js': 'export default { fetch() {} }', 'www/a': '', 'www/_headers': '/a\n ! X-A' };
  const { deploy, apply, said, live } = setUpStages(t);
  const config = { fetch: 'a.js', static: 'www' };
  await deploy(files, config);
  assert.match(said(), /need feature level 12/);
  apply({ type: 'feature-level', level: SUPPORTED_LEVEL, members: [] });
  await deploy(files, config);
  assert.deepEqual(live().deployment?.handler?.fetch?.headers[0]?.removed, ['x-a']);
});
