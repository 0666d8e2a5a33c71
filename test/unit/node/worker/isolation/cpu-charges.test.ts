/** CPU time that gateways have spent on a tenant's traffic. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertNear, modelNode, tenant } from './model-kernel.ts';

const RED = { policy: tenant('red', 1), cpuClass: 'normal' } as const;

test("a tenant's processes get less by what its traffic takes", async () => {
  const { clock, domain, many, addProgram, cpusOf } = modelNode();
  const red = many(2, 'call', 1, tenant('red', 1));
  const blue = many(2, 'call', 1, tenant('blue', 1));
  const gateway = addProgram(0.4);
  let chargedMs = 0;
  clock.every(50, () => {
    domain.charge(RED, gateway.cpuMs - chargedMs);
    chargedMs = gateway.cpuMs;
  });
  const [redCpus, blueCpus] = await cpusOf([...red, gateway], blue);
  assertNear(redCpus, 1);
  assertNear(blueCpus, 1);
});

test('traffic on a domain without work starts no timer, and is no debt later', async () => {
  const { clock, domain, many, pass } = modelNode();
  domain.charge(RED, 60_000);
  assert.deepEqual(clock.pending(), []);
  const programs = ['red', 'blue'].flatMap((name) => many(2, 'call', 1, tenant(name, 1)));
  await pass(600);
  assert.equal(new Set(programs.map(({ cpuMs }) => cpuMs)).size, 1);
});
