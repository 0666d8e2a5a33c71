import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { type TestContext, test } from 'node:test';
import { registerDeploy } from '../../../cli/commands/deploy.ts';
import { commandsFor, offerCommands } from '../../../cli/deploy/probe-report.ts';
import { describeCandidates, isCandidate, NORMAL_FOR_API } from '../../../protocols/schema/candidates.ts';
import { scratch } from '../../support/builders/directories.ts';
import type { FakeAnswer } from '../../support/fake-node.ts';
import { runCommand } from './run-command.ts';

const candidates = [{ flags: "--serve 'node b.js $PORT'", source: 'b.js' }];
const COMMAND = "fsched deploy app --url public --serve 'node b.js $PORT'";
const commandOf = (words: string[], environment = {}) =>
  commandsFor(candidates, words, environment)[0]?.command ?? '';
const wordsOf = (command: string, env = {}): string[] =>
  execFileSync('/bin/sh', ['-c', `printf '%s\\0' ${command}`], { encoding: 'utf8', env })
    .split('\0')
    .slice(1, -1);

test("a shell reads a command as the user's own words, followed by the candidate's", () => {
  const words = [
    'deploy',
    'my app',
    '--volume',
    'a:data',
    '--env',
    "A=it's $5 `x`\n*",
    '--name=b',
    '--args',
    '',
  ];
  assert.deepEqual(wordsOf(commandOf(words)), [...words, '--serve', 'node b.js $PORT']);
  assert.deepEqual(wordsOf(commandOf(['deploy', '--', '-a'])), [
    'deploy',
    '--serve',
    'node b.js $PORT',
    '--',
    '-a',
  ]);
});

test("a candidate's flags replace the user's choice of a start, and nothing else", () => {
  using root = scratch({ docker: '' });
  const command = (flags: string, options: string) =>
    commandsFor([{ flags, source: '' }], ['deploy', ...options.split(' ')], {
      PATH: root.at('.'),
    })[0]?.command.slice(14);
  assert.equal(
    command('--serve b', '--serve a --static=. --build m --port 1'),
    '--build m --port 1 --serve b',
  );
  assert.equal(command('--build n --serve b', '--build m --handler h'), '--build n --serve b');
  assert.equal(command('--port 2', '--serve a --port 1'), '--serve a --port 2');
  assert.equal(command("--serve 'b --url x'", '--url public'), "--url public --serve 'b --url x'");
  assert.equal(command('--dockerfile D', '--build m --serve a -y'), '-y --dockerfile D');
});

test('a credential from the environment is written as its variable', () => {
  const env = { CI_TOKEN: 'hunter 2', DB: 'postgres://a:hunter3@db/x', SHLVL: '1' };
  const words = ['--env', 'API_KEY=hunter 2', `--env=DATABASE_URL=${env.DB}`, '--env', 'USE_KEYS=1'];
  const command = commandOf(words, env);
  assert.doesNotMatch(command, /hunter|SHLVL/);
  assert.deepEqual(wordsOf(command, env).slice(0, -2), words);
});

async function deploy(t: TestContext, answer: FakeAnswer, flags = '') {
  using root = scratch({ 'app/a.js': '' });
  t.mock.property(process, 'argv', ['node', 'fsched', 'deploy', 'app', '--url', 'public']);
  return await runCommand(t, registerDeploy, `deploy ${root.at('app')}${flags}`, {
    'POST /files': [200, { sha256: 'a'.repeat(64) }],
    'POST /deployments/plan': [200, { name: 'app', replaces: null, dropped: [], warnings: [] }],
    'POST /functions': answer,
  });
}

const warning = `app does not answer\nTraceback${describeCandidates(candidates)}`;
const UNANSWERED = {
  name: 'app',
  version: 1,
  created: true,
  build: 'none',
  verification: 'loaded',
  warnings: [warning, 'another'],
  probe: { status: 500, answered: false, warning, candidates },
};

test('a deploy without an answer says so first, and ends with the traceback and the commands', async (t) => {
  const { stderr, stdout, exitCode } = await deploy(t, [200, UNANSWERED]);
  const lines = stderr.trimEnd().split('\n');
  assert.deepEqual({ stdout, exitCode }, { stdout: 'app@1\n', exitCode: undefined });
  assert.match(lines.find((line) => line.includes('deployed')) ?? '', /does not answer.*500/);
  assert.equal(lines.at(-4), '  | Traceback');
  assert.equal(lines.at(-1), `  ${COMMAND}`);
  assert.equal(stderr.split('Traceback').length, 2, 'the report is printed once');
});

test('a 404 gets one line before its commands, and no warning', async (t) => {
  const probe = {
    status: 404,
    answered: true,
    warning: `404, ${NORMAL_FOR_API}${describeCandidates(candidates)}`,
    candidates,
  };
  const { stderr } = await deploy(t, [200, { ...UNANSWERED, warnings: [probe.warning], probe }]);
  assert.ok(
    stderr.endsWith(`fsched: 404, ${NORMAL_FOR_API}; other candidates:\n  # b.js\n  ${COMMAND}\n`),
    stderr,
  );
  assert.doesNotMatch(stderr, /warning/);
});

test('a flaw of a server that answers is a warning, also without candidates', async (t) => {
  const probe = { status: 404, answered: true, warning: 'app lacks scripts', candidates: [] };
  const { stderr } = await deploy(t, [200, { ...UNANSWERED, warnings: [probe.warning], probe }]);
  assert.ok(stderr.endsWith('fsched: warning: app lacks scripts\n'), stderr);
});

test('--json has the same facts', async (t) => {
  const { stderr, stdout } = await deploy(t, [200, UNANSWERED], ' --json');
  assert.deepEqual(JSON.parse(stdout).probe, {
    ...UNANSWERED.probe,
    candidates: [{ ...candidates[0], command: COMMAND }],
  });
  assert.equal(stderr, '');
});

test('a failure has commands in place of its flags', async (t) => {
  const refusal = { code: 'UNPROCESSABLE', message: warning, candidates: [...candidates, null] };
  await assert.rejects(deploy(t, [422, refusal]), {
    message: 'app does not answer\nTraceback',
    commands: [{ ...candidates[0], command: COMMAND }],
  });
});

test('only a failure of the API has commands, and only of whole candidates', () => {
  const error = new Error('no such file');
  assert.equal(offerCommands(error), error);
  assert.deepEqual([{ flags: 'a' }, { source: 'a' }, null, ...candidates].filter(isCandidate), candidates);
});

test("a candidate's variables join the user's, and a site drops the options of a server", () => {
  const after = (flags: string, ...words: string[]) =>
    commandsFor([{ flags, source: '' }], words, {})[0]?.command;
  assert.equal(
    after("--serve s --env 'A=1' --env 'B=2'", '--env', 'C=3', '--secret-env=B=file'),
    "fsched --env C=3 --secret-env=B=file --serve s --env 'A=1'",
  );
  assert.equal(after('--static dist', '--port', '80'), 'fsched --static dist');
});

test('a Dockerfile is offered only if a builder is installed', () => {
  using root = scratch({ 'with/podman': '', 'without/make': '' });
  const offered = [{ flags: '--dockerfile Dockerfile', source: 'Dockerfile' }, ...candidates];
  const sourcesWith = (PATH: string) =>
    commandsFor(offered, ['deploy'], { PATH }).map(({ source }) => source);
  assert.deepEqual(sourcesWith(root.at('without')), ['b.js']);
  assert.deepEqual(sourcesWith(`${root.at('without')}:${root.at('with')}`), ['Dockerfile', 'b.js']);
});
