/** Asking for missing values at a terminal, and naming the flags that give them. */
import assert from 'node:assert/strict';
import { PassThrough } from 'node:stream';
import { type TestContext, test } from 'node:test';
import { answersOf, flagFor, prompt } from '../../../../cli/projects/deploy/questions.ts';
import { scratch } from '../../../support/builders/directories.ts';
import { settled } from '../../../support/fake-clock.ts';
import { deployed } from './fake-cluster.ts';
import { loadService } from './on-disk.ts';
import { serverless } from './read.ts';

/** Types the lines while `ask` runs. Returns its result, and what the terminal has shown. */
async function typing<T>(t: TestContext, lines: readonly string[], ask: () => Promise<T>) {
  const input = new PassThrough();
  const output = new PassThrough();
  const mocks = [
    t.mock.getter(process, 'stdin', () => input),
    t.mock.getter(process, 'stderr', () => output),
  ];
  try {
    const result = ask().catch((error: Error) => error.message);
    for (const line of lines) {
      await settled();
      input.write(line);
    }
    return {
      result: await result,
      shown: String(output.read(output.readableLength)),
      isListening: input.listenerCount('keypress') > 0,
    };
  } finally {
    for (const { mock } of mocks) mock.restore();
  }
}

test('a prompt repeats until it has a value, and shows and trims it unless it is a secret', async (t) => {
  const ask = (secret: boolean, lines: string[]) =>
    typing(t, lines, () => prompt({ key: 'K', about: 'a', secret }));
  const plain = await ask(false, [' \r', ' value \r']);
  assert.deepEqual([plain.result, plain.isListening], [{ value: 'value', secret: false }, false]);
  assert.deepEqual(plain.shown.match(/K \(a\): |value/g), ['K (a): ', 'K (a): ', 'value']);
  const hidden = await ask(true, [' value \r']);
  assert.deepEqual([hidden.result, hidden.shown], [{ value: ' value ', secret: true }, 'K (a): \n']);
  assert.match(String((await ask(false, ['\x04'])).result), /interrupted/);
});

test('a project is read again with each answer', async (t) => {
  using directory = scratch({ 'serverless.yml': serverless(['environment:', `  A: \${ssm:/a}`]) });
  const { result } = await typing(t, ['typed\r'], () => loadService(directory.path, { asks: true }));
  assert.partialDeepStrictEqual(result, { plan: { functions: [{ secretEnvironment: { A: 'typed' } }] } });
});

test('a flag is quoted for the shell if its key needs that, and a value may contain an equals sign', async () => {
  assert.deepEqual(
    [
      flagFor({ key: 'ssm:/a', about: 'x', secret: true }),
      flagFor({ key: "it's", about: 'y', secret: false }),
    ],
    ['--secret-param ssm:/a=FILE  (x)', `--param 'it'\\''s=VALUE'  (y)`],
  );
  assert.deepEqual([...(await answersOf({ param: ['a=b=c'] }))], [['a', { value: 'b=c', secret: false }]]);
  await assert.rejects(answersOf({ param: ['=b'] }), /KEY=VALUE/);
});

test('a deploy that loses data needs an answer at a terminal, or --yes', async (t) => {
  const files = { 'serverless.yml': serverless([]), 'app.py': '' };
  const plan = [
    200,
    { name: 'f', replaces: 1, dropped: [], lost_volumes: ['the volume is detached'] },
  ] as const;
  for (const [terminals, flags, isSent] of [
    ['stdin stderr', {}, false],
    ['', { yes: true }, true],
    ['', { json: true }, false],
    ['stdin', {}, false],
    ['stderr', {}, false],
  ] as const) {
    const mocks = (['stdin', 'stderr'] as const).map((name) => {
      const stream = Object.assign(new PassThrough(), { isTTY: terminals.includes(name) });
      if (name === 'stdin') stream.write('n\n');
      return t.mock.getter(process, name, () => stream);
    });
    const { project } = await deployed(files, { plan, flags });
    for (const { mock } of mocks) mock.restore();
    assert.equal(project !== undefined, isSent, `${terminals} ${Object.keys(flags)}`);
  }
});
