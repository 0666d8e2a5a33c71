/** Runs a command of the CLI in this process, against a fake node. */
import type { TestContext } from 'node:test';
import { Command } from 'commander';
import { directoryWith } from '../../support/builders/directories.ts';
import { type FakeAnswer, FakeNode } from '../../support/fake-node.ts';

/** Replaces the process's variables and output streams until the result is disposed. */
export function isolate(t: TestContext, variables = {}) {
  const { env } = process;
  const printed = { stdout: '', stderr: '' };
  process.env = { HOME: directoryWith(t), ...variables };
  const getters = (['stdout', 'stderr'] as const).map((name) => {
    const write = (bytes: string) => {
      printed[name] += Buffer.from(bytes);
      return true;
    };
    const stream = { write };
    return t.mock.getter(process, name, () => stream);
  });
  return {
    printed,
    [Symbol.dispose]() {
      process.env = env;
      for (const { mock } of getters) mock.restore();
    },
  };
}

export async function runCommand(
  t: TestContext,
  register: (program: Command) => void,
  line: string,
  answers: Readonly<Record<string, FakeAnswer>>,
) {
  await using node = await FakeNode.start(answers);
  using own = isolate(t, { FSCHED_API: node.url });
  const program = new Command().exitOverride();
  const before = process.exitCode;
  register(program);
  await program.parseAsync(line.split(' '), { from: 'user' });
  const { exitCode } = process;
  process.exitCode = before;
  const sent = node.seen.filter(({ request }) => !request.startsWith('GET'));
  return {
    ...own.printed,
    exitCode,
    requests: node.seen.map(({ request }) => request),
    sent: sent.map(({ request, body }) => `${request} ${body}`.trim()),
  };
}
