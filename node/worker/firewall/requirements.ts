/** Decides whether a node can enforce network rules. */
import { fail, messageOf, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import type { Clock } from '../../base/lib/ports.ts';
import type { Isolator } from '../isolation/isolator.ts';
import { findMachine, type Machine } from './machine.ts';
import { chainsOf, EMPTY } from './ruleset.ts';

/** The error is the cause, with its remedy. This creates no table, which would load kernel modules on every node. */
export async function openMachine(
  isolator: Pick<Isolator, 'describe' | 'lacks' | 'launcher'>,
  searchPath: string,
  clock: Clock,
): Promise<Outcome<Machine, string>> {
  const { ownUser, sandbox, seccomp } = isolator.describe(null);
  const { launcher, lacks } = isolator;
  if (!ownUser) return fail('functions share one user; start the node as root, without --run-as');
  if (sandbox === 'none') return fail('the node has no sandbox');
  if (!seccomp) return fail('seccomp does not work on the node');
  if (lacks.privatePort !== undefined) return fail(lacks.privatePort);
  const machine = await findMachine(searchPath, launcher.path, clock);
  return machine === null ? fail('install nftables and iproute2, and restart the node') : succeed(machine);
}

/** Creates a table that confines nobody, and removes it. Returns why that failed, or null. */
export async function tryTable(machine: Machine): Promise<string | null> {
  try {
    const table = await machine.openTable({ onRefusal: () => undefined, onBroken: () => undefined });
    await table
      .apply({ ...EMPTY, chains: chainsOf(new Map(), { resolvers: [], members: [] }) })
      .finally(table.close);
    return null;
  } catch (error) {
    return `nftables failed: ${messageOf(error)}; it needs Linux 5.14, nftables 1.0 and CAP_NET_ADMIN`;
  }
}
