/** Finds the alias behind the host label NAME--ALIAS. */

import { hostLabelOf, referenceOf } from '../../../../protocols/schema/alias.ts';
import type { QualifiedName } from '../../../../protocols/schema/tenant.ts';
import type { Invoker, ResolvedTask } from '../../../calls/routing/types.ts';
import type { RestBackend } from '../backend.ts';

/** Resolves the alias. Returns null unless the host name label names an alias that has a URL. */
export async function resolveAliasHost(
  backend: Pick<RestBackend, 'aliases'> & { readonly invoker: Pick<Invoker, 'resolve'> },
  { name: label, tenant }: QualifiedName,
): Promise<ResolvedTask | null> {
  // Try every split, because the function name and the alias name may themselves contain two dashes.
  for (let at = label.indexOf('--'); at > 0; at = label.indexOf('--', at + 1)) {
    const name = label.slice(0, at);
    let found = await backend.invoker.resolve(`${name}@${label.slice(at + 2)}`, tenant);
    if (!found.ok) {
      // Host names are in lower case, but alias names may contain capitals.
      const [only, other] = backend
        .aliases({ name, tenant })
        .filter(({ alias }) => hostLabelOf(alias) === label);
      if (only && !other) found = await backend.invoker.resolve(referenceOf(only.alias), tenant);
    }
    if (found.ok && found.value.selection?.url !== undefined) return found.value;
  }
  return null;
}
