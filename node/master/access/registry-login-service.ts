/** Stores each tenant's registry credentials, encrypted like secrets. */

import { type Answer, fail, type Outcome, succeed } from '../../../protocols/schema/outcome.ts';
import {
  type LoginKey,
  MAX_LOGINS_PER_TENANT,
  type RegistryCredentials,
  type RegistryLogin,
} from '../../../protocols/schema/registry-login.ts';
import type { Clock, Random } from '../../base/lib/ports.ts';
import { ownerOfLogin } from '../../base/secrets/sealing.ts';
import type { StateStore } from '../../cluster/state/state-store.ts';
import { type Propose, unavailable } from '../propose.ts';
import { type SecretService, STALE_KEY } from './secret-service.ts';
import { isTenant, unknownTenant } from './tenants.ts';

export interface LoginReader {
  readonly stateStore: Pick<StateStore, 'registryLogins'>;
  readonly secretService: Pick<SecretService, 'open'>;
}

export interface RegistryLoginServiceDependencies {
  readonly stateStore: Pick<StateStore, 'registryLogins' | 'tenants'>;
  readonly secretService: Pick<SecretService, 'seal'>;
  readonly propose: Propose;
  readonly clock: Pick<Clock, 'nowMs'>;
  readonly random: Pick<Random, 'id'>;
}

/** Decrypts a tenant's credentials for a registry. The value is null if the tenant has none. */
export function openLogin(
  key: LoginKey,
  { stateStore, secretService }: LoginReader,
): Outcome<RegistryCredentials | null, { readonly code: string; readonly message: string }> {
  const login = stateStore.registryLogins.get(key);
  if (login === undefined) return succeed(null);
  const opened = secretService.open(ownerOfLogin(key), login.secrets);
  if (!opened.ok) return opened;
  return succeed({
    username: login.username,
    password: Buffer.from(opened.value[0]?.value ?? []).toString(),
  });
}

export class RegistryLoginService {
  readonly #deps: RegistryLoginServiceDependencies;

  constructor(dependencies: RegistryLoginServiceDependencies) {
    this.#deps = dependencies;
  }

  async put(key: LoginKey, { username, password }: RegistryCredentials): Promise<Answer<RegistryLogin>> {
    const { stateStore, secretService, propose, clock, random } = this.#deps;
    if (!isTenant(stateStore, key.tenant)) return unknownTenant(key.tenant);
    const others = stateStore.registryLogins
      .all()
      .filter(({ tenant, registry }) => tenant === key.tenant && registry !== key.registry);
    if (others.length >= MAX_LOGINS_PER_TENANT) {
      const message = `${key.tenant} has credentials for ${MAX_LOGINS_PER_TENANT} registries; log out of one`;
      return fail({ code: 'CONFLICT', message });
    }
    const sealed = await secretService.seal(ownerOfLogin(key), [
      { name: 'password', value: Buffer.from(password) },
    ]);
    if (!sealed.ok) return sealed;
    const login = {
      ...key,
      username,
      secrets: sealed.value,
      revision: random.id(),
      updatedAtMs: clock.nowMs(),
    };
    const outcome = await propose({ type: 'registry-login-put', login });
    if (!outcome.ok) return unavailable(outcome.error);
    return outcome.value.ok ? succeed(login) : fail(STALE_KEY);
  }

  async delete(key: LoginKey): Promise<Answer<RegistryLogin>> {
    const login = this.#deps.stateStore.registryLogins.get(key);
    if (login === undefined)
      return fail({ code: 'NOT_FOUND', message: `${key.tenant} has no credentials for ${key.registry}` });
    const outcome = await this.#deps.propose({ type: 'registry-login-delete', ...key });
    return outcome.ok ? succeed(login) : unavailable(outcome.error);
  }
}
