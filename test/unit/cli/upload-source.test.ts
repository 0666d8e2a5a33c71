/** The choice between source code and a Dockerfile, with a fake node and fake builders. */
import assert from 'node:assert/strict';
import { chmodSync, readFileSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { registerDeploy } from '../../../cli/commands/deploy.ts';
import { scratch } from '../../support/builders/directories.ts';
import { runCommand } from './run-command.ts';

const WORKS = 'echo image > "$OUT"';
const UNREAD = ['not read: Dockerfile; a', 'not read: fly.toml, Dockerfile; b'];
const PLAN = { name: 'app', replaces: null, dropped: ['image'], warnings: UNREAD };
const NOTHING = 'the code has no handler, and no server';

/** @param failures the messages with which the first plans fail */
async function deploy(
  t: TestContext,
  tools: Record<string, string>,
  flags: string,
  failures: string[] = [],
  dockerfile = 'Dockerfile',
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
    `deploy ${root.at('app')} --dry-run ${flags}`.trim(),
    {
      'POST /files': [200, { sha256: 'a'.repeat(64) }],
      'POST /deployments/plan': () =>
        failures.length > 0 ? [400, { code: 'BAD_REQUEST', message: failures.shift() }] : [200, PLAN],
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
    image: './app.tar',
    file_name: 'app.tar',
    sha256: 'a'.repeat(64),
  });
});

test('detection wins with a warning, unless the kept settings are those of an image', async (t) => {
  const { steps, stdout } = await deploy(t, { docker: WORKS }, '');
  assert.deepEqual([steps, stdout.includes('--dockerfile Dockerfile')], [undefined, true]);
  assert.equal(
    (await deploy(t, { docker: WORKS }, '--keep-settings')).steps,
    'docker info,docker build,docker save',
  );
});

test("an image of another architecture is built again for the nodes'", async (t) => {
  const failure = 'the image is built for linux/arm64; build it with --platform linux/amd64\nadvice';
  const { log } = await deploy(t, { docker: WORKS }, '--dockerfile Dockerfile --upgrade', [failure]);
  assert.match(log, /save .*\ndocker build --no-cache .*--platform linux\/amd64/);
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
    assert.equal((await deploy(t, {}, `--keep-settings ${flag}`)).body.image, undefined);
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
  assert.deepEqual([body.image, body.environment], ['./app.tar', { B: '1' }]);
  assert.ok(requests.includes(`DELETE /files/${body.sha256}`));
});
