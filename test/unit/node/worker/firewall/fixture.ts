import assert from 'node:assert/strict';
import { mock } from 'node:test';
import { parseResolverSettings } from '../../../../../node/base/net/resolv-conf.ts';
import { Firewall } from '../../../../../node/worker/firewall/firewall.ts';
import { fail, succeed } from '../../../../../protocols/schema/outcome.ts';
import { FakeClock, settled } from '../../../../support/fake-clock.ts';
import { silentLogger } from '../../../../support/silent-logger.ts';
import { FakeMachine } from './fake-machine.ts';

/** The tenants a and b have rules. */
export function setUp({ rulesOfA = ['10.0.0.1'], members = [] as string[], lack = '' } = {}) {
  const rules = new Map(Object.entries({ a: rulesOfA, b: ['10.0.0.2'] }));
  const machine = new FakeMachine();
  const clock = new FakeClock();
  const error = mock.fn();
  const firewall = new Firewall({
    policy: {
      rulesOf: (tenant) => (rules.has(tenant) ? [{ tenant, rules: rules.get(tenant) ?? [] }] : []),
      machines: { hosts: () => members, apis: () => [{ ranges: ['127.0.0.1'], port: 8200 }] },
    },
    machine: lack ? fail(lack) : succeed(machine),
    resolverFiles: { settings: parseResolverSettings('nameserver 127.0.0.53\nsearch corp.test') },
    clock,
    logger: { ...silentLogger, error },
  });
  const logged: string[] = [];
  const stopped = new Set<number>();
  const admit = (tenant: string, uid: number) =>
    firewall.admit({
      tenant,
      uid,
      log: (line) => logged.push(`${uid} ${line}`),
      stop: () => stopped.add(uid),
    });
  const start = async (tenant: string, uid: number) => {
    const admitted = await admit(tenant, uid);
    assert.ok(admitted.ok);
    return admitted.value;
  };
  const refuse = (uid: number, port: number, host = '10.0.0.9') =>
    machine.tables[0]?.events.onRefusal({ uid, protocol: 'TCP', host, port });
  const pass = async (ms: number) => {
    clock.advance(ms);
    await settled();
  };
  return { firewall, machine, clock, rules, error, logged, stopped, admit, start, refuse, pass };
}

export const isPending = (promise: Promise<unknown>): Promise<boolean> =>
  Promise.race([promise.then(() => false), settled().then(() => true)]);
