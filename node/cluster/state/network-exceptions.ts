/**
 * Before the feature `daemonRules`, network rules did not apply to the daemon's connections. The settings that were
 * stored when the cluster reached it keep working, each through an exception. No exception is added later.
 */
import { hash } from 'node:crypto';
import { isWithin, type Tenant } from '../../../protocols/schema/tenant.ts';
import type { OutsideUse } from '../../base/net/outbound-policy.ts';
import { RecordsByKey } from './table.ts';

type Exception = Readonly<Record<'tenant' | 'digest', string>>;

/** A digest bounds the row, whose setting can include the values of variables. */
const exceptionFor = ({ tenant, purpose, setting }: OutsideUse): Exception => ({
  tenant,
  digest: hash('sha256', `${purpose} ${setting}`),
});

const keyOf = ({ tenant, digest }: Exception): string => `${tenant} ${digest}`;

export class NetworkExceptionTable extends RecordsByKey<'network-exception', Exception> {
  constructor() {
    super('network-exception', 'exception', keyOf);
  }

  has(use: OutsideUse): boolean {
    return !this.isEmpty && this.get(exceptionFor(use)) !== undefined;
  }

  grant(uses: readonly OutsideUse[]): void {
    for (const use of uses) this.put(exceptionFor(use));
  }

  /**
   * Ends exceptions when a tenant has been changed: all of them if it has lost a rule or got its first, because the
   * admin then means to close something, and otherwise those that no stored setting needs.
   */
  review(
    before: Tenant | undefined,
    { name, network }: Tenant,
    storedUses: () => readonly OutsideUse[],
  ): void {
    if (this.isEmpty) return;
    const isNarrowed = network !== undefined && !before?.network?.every((rule) => network.includes(rule));
    const needed = isNarrowed ? [] : storedUses();
    const kept = new Set(needed.map((use) => keyOf(exceptionFor(use))));
    this.deleteWhere((exception) => isWithin(exception.tenant, name) && !kept.has(keyOf(exception)));
  }
}
