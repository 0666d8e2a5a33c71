/** Authentication, tokens, tenants and the audit trail. */

import type { AuditEntry } from '../../../../protocols/schema/token.ts';
import type { AccessBackend } from '../../rest/backend.ts';
import { exceptionWarnings } from '../rule-warnings.ts';
import type { BackendDependencies } from './dependencies.ts';
import type { MasterAccess } from './master-access.ts';

export function accessBackend(deps: BackendDependencies, access: MasterAccess): AccessBackend {
  return {
    bearer: (token, mayWait) => deps.authenticator.bearer(token, mayWait),
    accessKey: (id, mayWait) => deps.authenticator.accessKey(id, mayWait),
    nodePrincipal: (id) => deps.authenticator.nodePrincipal(id),
    tokens: () => deps.master()?.tokens.list() ?? [],
    createToken: (request, by) => access.runAndPropagate((master) => master.tokens.create(request, by)),
    rotateToken: (id, by) => access.runAndPropagate((master) => master.tokens.rotate(id, by)),
    confirmToken: (id) => access.runAndPropagate((master) => master.tokens.confirm(id)),
    revokeToken: (id) => access.runAndPropagate((master) => master.tokens.revoke(id)),
    record: (event) => access.run((master) => master.record(event)),

    auditTrail(sinceMs: number | null): readonly AuditEntry[] {
      const wanted = deps.stateStore.audit().filter(({ atMs }) => sinceMs === null || atMs >= sinceMs);
      return wanted.reverse();
    },

    tenants: () => deps.master()?.tenants.list() ?? [],
    putTenant: (name, wanted) => access.run((master) => master.tenants.put(name, wanted)),
    ruleWarnings: async (tenant, rules) => [
      ...(await deps.ruleWarnings(rules)),
      ...exceptionWarnings(tenant, rules, deps.stateStore),
    ],
    deleteTenant: (name) => access.runAndPropagate((master) => master.tenants.delete(name)),
  };
}
