import assert from 'node:assert/strict';
import { realpathSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { causesOf, withRemedies } from '../../../../../node/master/functions/deploy-remedies.ts';
import { describeCandidates } from '../../../../../protocols/schema/candidates.ts';
import { type ApiFailure, fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { directoryWith } from '../../../../support/builders/directories.ts';
import { TASK } from '../../cluster/state/fixtures.ts';

const others = ['--dockerfile D', '--build B --serve T', '--build C --serve S'].map((flags) => ({
  flags,
  source: 'a',
}));
const DRAFT = {
  remarks: [],
  task: { ...TASK, settings: { build: 'B', serve: 'S', release: 'R', port: 81 } },
  guess: { isDeclared: false, others },
};
const NO_BUN = { message: 'sh: bun: not found', symptoms: { hasExited: true } };
const PATH = 'export PATH="$PWD/.tools/node_modules/.bin:$PATH"';
const withBun = (serve: string) =>
  `--build 'npm install --prefix .tools bun@1 && ${PATH} && B' --serve '${PATH} && ${serve}'`;
const OLD_HASH = 'ERR_OSSL_EVP_UNSUPPORTED';
const LEGACY_BUILD = "--build 'export NODE_OPTIONS=--openssl-legacy-provider && B'";

const failedBuild = (isCommand: boolean, details = ''): Omit<ApiFailure, 'code'> => ({
  message: details,
  reason: 'BUILD_FAILED',
  symptoms: { build: { isCommand, summary: '', details } },
});

function dependencies(t: TestContext) {
  const lease = {
    directory: realpathSync(directoryWith(t, { a: '' })),
    entries: [],
    release: () => {},
  };
  return {
    bundles: { acquire: async () => succeed(lease) },
    stopped: new AbortController().signal,
    nodes: () => [],
  };
}

async function offered(t: TestContext, error: Omit<ApiFailure, 'code'>, draft = {}) {
  const message = error.message + describeCandidates(error.candidates ?? []);
  const result = await withRemedies(
    fail({ ...error, code: 'UNPROCESSABLE', message }),
    { ...DRAFT, ...draft },
    dependencies(t),
  );
  assert.ok(!result.ok);
  assert.equal(result.error.message, error.message + describeCandidates(result.error.candidates ?? []));
  return result.error.candidates?.map(({ flags }) => flags);
}

test('a correction comes before the other candidates, with the commands that it keeps', async (t) => {
  const candidates = others.slice(0, 1);
  assert.deepEqual(await offered(t, { message: 'use $PORT, or deploy with --port 3000', candidates }), [
    '--port 3000',
    '--dockerfile D',
  ]);
  assert.deepEqual(await offered(t, { ...NO_BUN, candidates: [] }), [`${withBun('S')} --port 81`]);
  assert.deepEqual(await offered(t, { message: OLD_HASH, candidates: [] }), [
    `${LEGACY_BUILD} --serve S --port 81`,
  ]);
  assert.equal(await offered(t, { message: OLD_HASH }), undefined, "the cluster's own problem");
});

test('a candidate that equals a correction is listed once', async (t) => {
  const flags = `${withBun('S')} --port 81`;
  assert.deepEqual(await offered(t, { ...NO_BUN, candidates: [{ flags, source: 'a' }] }), [flags]);
});

test('a correction extends the command that was detected after a given build', async (t) => {
  const task = { ...TASK, settings: { build: 'B' } };
  const pendingBuild = { expected: [{ setting: 'serve', value: 'E' }] };
  const error = { ...NO_BUN, candidates: [] };
  assert.deepEqual(await offered(t, error, { task, pendingBuild }), [withBun('E')]);
  assert.doesNotMatch(String(await offered(t, error, { task })), /--serve/);
});

test('a failure stays as it is if its code cannot be read', async (t) => {
  const bundles = { acquire: () => Promise.reject(new Error('EIO')) };
  const failure = fail<ApiFailure>({ code: 'UNPROCESSABLE', ...NO_BUN, candidates: [] });
  assert.deepEqual(await withRemedies(failure, DRAFT, { ...dependencies(t), bundles }), failure);
});

test("a correction does not lose a Procfile's release command", async (t) => {
  const draft = { derived: [{ setting: 'serve', value: 'S', source: 'Procfile' }] };
  assert.deepEqual(await offered(t, { message: '', candidates: others.slice(1, 2) }, draft), [
    '--build B --serve T --release R',
  ]);
  assert.deepEqual(await offered(t, { ...NO_BUN, candidates: [] }, draft), [
    `${withBun('S')} --port 81 --release R`,
  ]);
  assert.deepEqual(await offered(t, { message: OLD_HASH, candidates: [] }, draft), [
    `${LEGACY_BUILD} --port 81`,
  ]);
});

test('a failed build offers only the candidates that would not repeat it', async (t) => {
  const guess = { others: [{ flags: '--serve T', source: 'a' }] };
  assert.deepEqual(await offered(t, failedBuild(true), { guess }), ['--build true --serve T']);
  assert.deepEqual(await offered(t, failedBuild(true)), ['--dockerfile D', '--build C --serve S']);
  assert.deepEqual(await offered(t, failedBuild(false)), ['--dockerfile D']);
});

test('the warning of a version that went live gets the correction too', async (t) => {
  const probe = { status: 500, isUsable: false, answered: false, warning: OLD_HASH, candidates: [] };
  const result = await withRemedies(
    succeed({ probe, warnings: ['other', OLD_HASH] }),
    DRAFT,
    dependencies(t),
  );
  assert.ok(result.ok);
  assert.equal(result.value.probe.candidates.length, 1);
  assert.match(result.value.probe.warning, /openssl-legacy/);
  assert.deepEqual(result.value.warnings, ['other', result.value.probe.warning]);
});

test('a failed installation offers only the candidates that get past it', async (t) => {
  const error = failedBuild(true, 'cannot build the code: npm exited with status 1');
  const passing = ["--build 'echo '\\''a'\\'' && npm install -f' --serve S"];
  const guess = {
    others: [...others, ...['--serve T', ...passing].map((flags) => ({ flags, source: 'a' }))],
  };
  assert.deepEqual(await offered(t, error, { guess }), ['--dockerfile D', ...passing]);
  const derived = [{ setting: 'build', value: 'B', source: 'package.json' }];
  assert.deepEqual(await offered(t, error, { guess, derived }), ['--dockerfile D', '--serve T', ...passing]);
});

test('a failed installation does not advise another build command', () => {
  const draft: Parameters<typeof causesOf>[0] = {
    remarks: [],
    derived: [{ setting: 'build', value: 'B', source: 'package.json' }],
    pendingBuild: { command: 'B', config: {}, runtime: 'node', digest: '', expected: [], isOptional: false },
  };
  const advises = (program: string): boolean =>
    causesOf(draft, failedBuild(true, `cannot build the code: ${program} exited`))
      .join()
      .includes('--build true');
  assert.equal(advises('pnpm'), false);
  assert.equal(advises('the command'), true);
});
