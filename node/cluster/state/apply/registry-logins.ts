/** Commands for the credentials of image registries. */
import { DEFAULT_TENANT } from '../../../../protocols/schema/tenant.ts';
import { NOT_FOUND, STALE } from '../results.ts';
import { changed, type Handlers } from './handler.ts';

export const LOGIN_HANDLERS = {
  'registry-login-put': (state, { login }) => {
    if (!state.versions.supports('images') || !state.clusterKeys.accepts(login.secrets)) return STALE;
    // Require the tenant to exist, so that a later tenant with the same name cannot inherit the credentials.
    if (login.tenant !== DEFAULT_TENANT && state.tenants.get(login.tenant) === undefined) return NOT_FOUND;
    state.registryLogins.put(login);
    return changed(state, 'members');
  },
  'registry-login-secrets': (state, command) => {
    const login = state.registryLogins.get(command);
    if (login === undefined) return NOT_FOUND;
    if (login.revision !== command.revision || !state.clusterKeys.accepts(command.secrets)) return STALE;
    state.registryLogins.put({ ...login, secrets: command.secrets });
    return changed(state, 'members');
  },
  'registry-login-delete': (state, key) =>
    state.registryLogins.delete(key) ? changed(state, 'members') : NOT_FOUND,
} satisfies Partial<Handlers>;
