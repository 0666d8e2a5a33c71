/** The choice between source code and a Dockerfile, with a fake node and fake builders. */
import assert from 'node:assert/strict';
import { chmodSync, readFileSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { registerDeploy } from '../../../cli/commands/deploy.ts';
import { SUPPORTED_LEVEL } from '../../../protocols/schema/features.ts';
import { scratch } from '../../support/builders/directories.ts';
import type { FakeAnswer } from '../../support/fake-node.ts';
import { runCommand } from './run-command.ts';

const WORKS = 'echo image > "$OUT"';
const UNREAD = ['not read: Dockerfile; a', 'not read: fly.toml, Dockerfile; b'];
const PLAN = { name: 'app', replaces: null, dropped: ['image'], kept: [], warnings: UNREAD };
const NOTHING = 'the code has no handler, and no server';
const refusal = (message?: string) => ({
  code: 'BAD_REQUEST',
  message,
  ...(message === NOTHING && { reason: 'NOTHING_DETECTED' }),
});
const after = (fileName: string, image?: object): Record<string, FakeAnswer> => ({
  'GET /functions/app': [200, { file_name: fileName, deployment: { image } }],
});

/** @param failures the messages with which the first plans fail */
async function deploy(
  t: TestContext,
  tools: Record<string, string>,
  flags: string,
  failures: string[] = [],
  dockerfile = 'Dockerfile',
  answers: Record<string, FakeAnswer> = {},
) {
  const script = (name: string) =>
    `#!/bin/sh\necho ${name} "$@" >> "$LOG"\ncase $1 in save | push) OUT=image.tar ;; *) OUT=/dev/null ;; esac\n${tools[name]}`;
  using root = scratch({
    ...Object.fromEntries(Object.keys(tools).map((name) => [`bin/${name}`, script(name)])),
    [`app/${dockerfile}`]: '',
    'app/fsched.json': '{"$schema": "x", "url": "public", "environment": {"A": "1", "B": "1"}}',
    'app/.dockerignore': 'notes',
    'app/notes': '',
    'app/dist/index.html': '',
    log: '',
  });
  for (const name of Object.keys(tools)) chmodSync(root.at('bin', name), 0o755);
  const result = await runCommand(
    t,
    (program) => {
      Object.assign(process.env, { PATH: root.at('bin'), LOG: root.at('log') });
      registerDeploy(program);
    },
    `deploy ${root.at('app')} ${answers['POST /functions'] ? '--json' : '--dry-run'} ${flags}`.trim(),
    {
      'GET /cluster': [200, { feature_level: SUPPORTED_LEVEL }],
      'POST /files': [200, { sha256: 'a'.repeat(64) }],
      'POST /deployments/plan': () => (failures.length > 0 ? [400, refusal(failures.shift())] : [200, PLAN]),
      ...answers,
    },
  );
  const log = readFileSync(root.at('log'), 'utf8');
  const body = JSON.parse(result.sent.at(-1)?.replace(/^\S+ \S+/, '') ?? '');
  return { ...result, log, body, steps: log.match(/^\w+ \w+/gm)?.join() };
}

test('where nothing is detected, the first tool that works builds, and fsched.json applies', async (t) => {
  const { steps, body } = await deploy(t, { docker: 'exit 1', podman: WORKS, buildah: WORKS }, '--env B=2', [
    NOTHING,
  ]);
  assert.equal(steps, 'docker info,podman info,podman build,podman save');
  assert.deepEqual(body, {
    url: 'public',
    environment: { A: '1', B: '2' },
    declared: ['url', 'environment.A'],
    name: 'app',
    image: './built-from-Dockerfile.tar',
    file_name: 'built-from-Dockerfile.tar',
    sha256: 'a'.repeat(64),
  });
});

test('detection wins with a warning, unless the kept settings are those of an image', async (t) => {
  const { steps, stdout } = await deploy(t, { docker: WORKS }, '');
  assert.deepEqual([steps, stdout.includes('--dockerfile Dockerfile')], [undefined, true]);
  assert.equal(
    (await deploy(t, { docker: WORKS }, '--keep-settings', [], 'Dockerfile', after('app.tar', {}))).steps,
    'docker info,docker build,docker save',
  );
});

test("an image of another architecture is built again for the nodes'", async (t) => {
  const failure = 'the image is built for linux/arm64; build it with --platform linux/amd64\nadvice';
  const { log } = await deploy(t, { docker: WORKS }, '--dockerfile Dockerfile --upgrade', [failure]);
  assert.match(log, /save .*\ndocker build --no-cache .*--platform linux\/amd64/);
});

test('a comma in the name of a Dockerfile is quoted for the tools that split at it', async (t) => {
  const fileOf = async (tool: string) =>
    /--file (\S+)/.exec((await deploy(t, { [tool]: WORKS }, '--dockerfile a,b', [], 'a,b')).log)?.[1] ?? '';
  assert.match(await fileOf('docker'), /^\/.*\/a,b$/);
  assert.match(await fileOf('podman'), /^"\/.*\/a,b"$/);
});

test('each failure names its cause', async (t) => {
  const docker = '[ $1 = info ]';
  await assert.rejects(
    deploy(t, { docker: 'echo no engine >&2; exit 1' }, '', [NOTHING]),
    /apt install buildah.*docker: no engine/s,
  );
  await assert.rejects(deploy(t, { docker, podman: WORKS }, '', [NOTHING]), {
    code: 'BUILD_FAILED',
    exitCode: 1,
  });
  await assert.rejects(deploy(t, { docker }, '', ['bad lock file']), /bad lock file.*--dockerfile/s);
  await assert.rejects(deploy(t, { docker }, '--dockerfile none'), /no file none/);
  await assert.rejects(
    deploy(t, { docker }, '--dockerfile Dockerfile --build make'),
    /"build" does not apply/,
  );
});

test('an unused Dockerfile gets one warning', async (t) => {
  const { stdout } = await deploy(t, {}, '');
  assert.deepEqual(stdout.match(/not read.*/g), ['not read: fly.toml; b']);
});

test('a setting for source code ends an image, and is refused before a requested build', async (t) => {
  for (const flag of ['--static dist', '--build make']) {
    assert.equal(
      (await deploy(t, {}, `--keep-settings ${flag}`, [], 'Dockerfile', after('app.tar', {}))).body.image,
      undefined,
    );
    await assert.rejects(deploy(t, {}, `--dockerfile Dockerfile ${flag}`), /does not apply/);
  }
});

test('a site that is already built is uploaded without the files around it', async (t) => {
  const { stdout, stderr } = await deploy(t, {}, '--static dist');
  assert.match(stderr, /packed 2 files/);
  assert.doesNotMatch(stdout, /notes/);
});

test('a Containerfile is built too, the source is deleted, and a secret replaces a plain variable', async (t) => {
  using files = scratch({ secret: '2' });
  const flags = `--secret-env A=${files.at('secret')}`;
  const { body, requests } = await deploy(t, { buildah: WORKS }, flags, [NOTHING], 'Containerfile');
  assert.deepEqual([body.image, body.environment], ['./built-from-Containerfile.tar', { B: '1' }]);
  assert.ok(requests.includes(`DELETE /files/${body.sha256}`));
});

test('a redeploy stays with the Dockerfile or with the source code', async (t) => {
  const builds = async (flags: string, previous: Record<string, FakeAnswer>, failures: string[] = []) =>
    (await deploy(t, { docker: WORKS }, flags, failures, 'Dockerfile', previous)).body.image !== undefined;
  const built = after('built-from-Dockerfile.tar', {});
  assert.equal(await builds('', built), true);
  assert.equal(await builds('--no-dockerfile', built), false);
  assert.equal(await builds('', after('app.tar', {})), false);
  assert.equal(await builds('--keep-settings', after('app.tar.gz')), false);
  assert.equal(await builds('--image-mode server', {}), true);
  await assert.rejects(builds('', after('app.tar.gz'), [NOTHING]), /--dockerfile Dockerfile/);
});

test('the files beside a site are uploaded only if a kept command may need them', async (t) => {
  const packed = async (flags: string, settings: object) => {
    const answers: Record<string, FakeAnswer> = { 'GET /functions/app': [200, { settings }] };
    const { stderr } = await deploy(t, {}, `--static dist ${flags}`, [], 'Dockerfile', answers);
    return /packed (\d+) files/.exec(stderr)?.[1];
  };
  assert.equal(await packed('', {}), '2');
  assert.equal(await packed('', { release: 'true' }), '5');
  assert.equal(await packed('--reset', { release: 'true' }), '2');
});

test('only the failure of derived commands makes a new function use its Dockerfile', async (t) => {
  const serve = { setting: 'serve', value: 'bin/app', source: 'go.mod' };
  const attempt = (reason: string | undefined, plan = {}, flags = '', docker = WORKS) => {
    let count = 0;
    return deploy(t, { docker }, flags, [], 'Dockerfile', {
      'POST /deployments/plan': [200, { ...PLAN, derived: [serve], ...plan }],
      'POST /functions': () =>
        count++ === 0
          ? [422, { code: 'UNPROCESSABLE', message: 'broken', reason }]
          : [201, { name: 'app', version: 1, warnings: [] }],
    });
  };
  for (const reason of ['BUILD_FAILED', 'START_FAILED']) {
    const { body, stdout, requests } = await attempt(reason);
    assert.ok(requests.includes(`DELETE /files/${body.sha256}`));
    assert.equal(body.image, './built-from-Dockerfile.tar');
    assert.match(JSON.parse(stdout).warnings.join(), /--no-dockerfile/);
  }
  await assert.rejects(attempt(undefined), { message: 'broken' });
  for (const plan of [{ replaces: 1 }, { derived: [] }, { derived: [{ ...serve, source: 'Procfile' }] }])
    await assert.rejects(attempt('START_FAILED', plan), /broken.*--dockerfile/s);
  for (const flags of ['--build make', '--release migrate', '--process mail=send'])
    await assert.rejects(attempt('START_FAILED', {}, flags), /broken.*--dockerfile/s);
  const ofNode = { derived: [{ ...serve, source: 'scripts.start in package.json' }] };
  await assert.rejects(attempt('START_FAILED', ofNode), /broken.*NODE_ENV=production.*--dockerfile/s);
  assert.ok((await attempt('BUILD_FAILED', ofNode)).body.image);
  assert.ok((await attempt('START_FAILED', ofNode, '--env NODE_ENV=production')).body.image);
  await assert.rejects(attempt('START_FAILED', {}, '', 'exit 1'), /broken.*apt install buildah/s);
});

test('a given name selects the previous version, which the token may be unable to read', async (t) => {
  const { body, requests } = await deploy(t, { docker: WORKS }, '--name shop', [NOTHING], 'Dockerfile', {
    'GET /functions/shop': [403, { code: 'FORBIDDEN', message: 'no' }],
  });
  assert.deepEqual([body.name, requests.includes('GET /functions/shop')], ['shop', true]);
});

test('without a builder, advice for the Dockerfile begins with its installation', async (t) => {
  const advice = /install docker, podman or buildah/;
  assert.match((await deploy(t, {}, '')).stdout, advice);
  assert.doesNotMatch((await deploy(t, { podman: WORKS }, '')).stdout, advice);
});
