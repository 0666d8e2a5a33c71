import assert from 'node:assert/strict';
import { chmodSync } from 'node:fs';
import { test } from 'node:test';
import { openMachine, tryTable } from '../../../../../node/worker/firewall/requirements.ts';
import { scratch } from '../../../../support/builders/directories.ts';
import { FakeClock } from '../../../../support/fake-clock.ts';
import { FakeMachine } from './fake-machine.ts';

/** The programs are empty files, which are found and never run. */
async function lackOf({ isolation = {}, ...changes }: { isolation?: object; [part: string]: unknown }) {
  using programs = scratch({ nft: '', ss: '' });
  for (const name of ['nft', 'ss']) chmodSync(programs.at(name), 0o755);
  const isolator = {
    describe: () => ({ ownUser: true, sandbox: 'launcher', seccomp: true, ...isolation }),
    launcher: { path: programs.at('launcher') },
    lacks: {},
    ...changes,
  } as unknown as Parameters<typeof openMachine>[0];
  const opened = await openMachine(isolator, programs.path, new FakeClock());
  return opened.ok ? 'nothing' : opened.error;
}

test("a node enforces rules only with a uid per process, and the launcher's whole sandbox", async () => {
  for (const [changes, lack] of [
    [{}, /^nothing$/],
    [{ isolation: { ownUser: false } }, /--run-as/],
    [{ isolation: { sandbox: 'none' } }, /sandbox/],
    [{ isolation: { seccomp: false } }, /seccomp/],
    [{ lacks: { privatePort: 'no ptrace' } }, /^no ptrace$/],
  ] as const)
    assert.match(await lackOf(changes), lack);
});

test('a trial of nftables leaves no table behind', async () => {
  const machine = new FakeMachine();
  assert.equal(await tryTable(machine), null);
  assert.deepEqual(machine.steps, ['open 1', 'apply 1', 'close 1']);
});

for (const step of ['open', 'apply'] as const)
  test(`a trial that fails to ${step} its table gives the cause`, async () => {
    const machine = new FakeMachine();
    machine.fail(step);
    assert.match((await tryTable(machine)) ?? '', /no memory/);
    assert.deepEqual(machine.tables, []);
  });
