/** Secrets from standard input: hidden at a real terminal, and unchanged from a pipe. */
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { type TestContext, test } from 'node:test';
import { EXIT } from '../../../../cli/exit-codes.ts';
import { directoryWith } from '../../../support/builders/directories.ts';
import { BUNDLE } from '../../../support/daemon-process.ts';
import { FakeNode } from '../../../support/fake-node.ts';

const skip = spawnSync('script', ['-qec', 'true', '/dev/null']).status !== 0 && 'needs script';
const SECRET = 'hunter2';
const PROMPT = /\(hidden\): /g;
const base64 = (text: string): string => Buffer.from(text).toString('base64');

/** Types each of `answers` at its prompt, or else pipes `answers` in. Returns what the node was sent. */
async function run(t: TestContext, line: string, answers: readonly string[] | Buffer) {
  await using node = await FakeNode.start({});
  const cwd = directoryWith(t);
  const options = { cwd, env: { PATH: process.env.PATH, HOME: cwd, FSCHED_API: node.url }, timeout: 60_000 };
  const command = `exec '${process.execPath}' '${BUNDLE}' ${line}`;
  const child = Buffer.isBuffer(answers)
    ? spawn('sh', ['-c', command], options)
    : spawn('script', ['-qec', command, '/dev/null'], options);
  if (Buffer.isBuffer(answers)) child.stdin.end(answers);
  let screen = '';
  let typed = 0;
  child.stdout.on('data', (piece) => {
    screen += piece;
    if ((screen.match(PROMPT)?.length ?? 0) > typed) child.stdin.write(String(answers[typed++]));
  });
  const [exitCode] = await once(child, 'close');
  return { exitCode, screen, sent: node.seen.map(({ body }) => body).join('') };
}

for (const [line, sent] of [
  ['update shop --secret-env KEY=-', `"KEY":"${SECRET}"`],
  ['update shop --secret-env KEY=/dev/stdin', `"KEY":"${SECRET}"`],
  ['update shop --secret key=-', `"key":"${base64(SECRET)}"`],
  ['registry login registry.test --username me --password-file -', `"password":"${SECRET}"`],
  ['webhook add hook https://hook.test --secret-file -', `"secret":"${SECRET}"`],
] as const)
  test(`${line} asks, and does not show the answer`, { skip }, async (t) => {
    const result = await run(t, line, [`${SECRET}\r`]);
    assert.ok(result.sent.includes(sent), result.screen);
    assert.ok(!result.screen.includes(SECRET), result.screen);
  });

test('a pasted key arrives with all its lines', { skip }, async (t) => {
  const key = `-----BEGIN-----\n\n${`${SECRET}\n`.repeat(1000)}-----END-----\n`;
  const { sent, screen } = await run(t, 'update shop --secret key=-', [key.replaceAll('\n', '\r')]);
  assert.ok(sent.includes(`"${base64(key)}"`), screen);
  assert.ok(!screen.includes(SECRET));
});

test('a second Enter is no part of the secret', { skip }, async (t) => {
  const { sent } = await run(t, 'update shop --secret-env KEY=-', [`${SECRET}\r\r`]);
  assert.ok(sent.includes(`"KEY":"${SECRET}"`), sent);
});

test('Ctrl-C, Ctrl-D and an empty line store nothing', { skip }, async (t) => {
  for (const [keys, exitCode] of [
    [`${SECRET}\u0003`, EXIT.INTERRUPTED],
    ['\u0004', EXIT.USAGE],
    ['\r', EXIT.USAGE],
  ] as const)
    assert.partialDeepStrictEqual(await run(t, 'update shop --secret-env KEY=-', [keys]), {
      exitCode,
      sent: '',
    });
});

test('the password of backups is typed twice', { skip }, async (t) => {
  const line = 'backups setup /backups --password-file -';
  const same = await run(t, line, [`${SECRET}\r`, `${SECRET}\r`]);
  assert.ok(same.sent.includes(`"password":"${SECRET}"`), same.screen);
  assert.ok(!same.screen.includes(SECRET));
  assert.partialDeepStrictEqual(await run(t, line, [`${SECRET}\r`, 'hunter3\r']), {
    exitCode: EXIT.USAGE,
    sent: '',
  });
});

test('a pipe gives its bytes', async (t) => {
  const bytes = Buffer.from([0, 3, 4, 13, 10, 255, 10]);
  const { sent } = await run(t, 'update shop --secret key=-', bytes);
  assert.ok(sent.includes(`"key":"${bytes.toString('base64')}"`), sent);
});
