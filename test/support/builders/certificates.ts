/** A master's certificate service over a real state, with an authority that tests control. */
import { randomBytes } from 'node:crypto';
import { type Authority, AuthorityError } from '../../../node/base/net/authority.ts';
import { keyIdOf, seal } from '../../../node/base/secrets/sealing.ts';
import { openSecrets } from '../../../node/master/access/secret-service.ts';
import { CertificateService } from '../../../node/master/certificates/certificate-service.ts';
import type { Certificate, ServedName } from '../../../protocols/schema/certificate.ts';
import { SUPPORTED_LEVEL } from '../../../protocols/schema/features.ts';
import { fail, succeed } from '../../../protocols/schema/outcome.ts';
import { stateWithTask, TASK } from '../../unit/node/cluster/state/fixtures.ts';
import { FakeClock, settled } from '../fake-clock.ts';
import { silentLogger as logger } from '../silent-logger.ts';
import { memberOf, peerId } from './entities.ts';

export const DIRECTORY = 'https://ca.test/directory';
export const DAY_MS = 86_400_000;
export const VOTER = peerId('voter');
export const WORKER = peerId('worker');

export const served = (name: string, tenant = 'default', kind: ServedName['kind'] = 'function_url') => ({
  name,
  tenant,
  kind,
});

export const aCertificate = (changes: Partial<Certificate> = {}): Certificate => ({
  ...served('a.test'),
  directory: DIRECTORY,
  issued: null,
  orderUrl: null,
  failure: null,
  secrets: [],
  updatedAtMs: 0,
  revision: 1,
  ...changes,
});

export const refusal = (code: AuthorityError['code'], retryAfterMs = 0) =>
  Object.assign(new AuthorityError(code, 'no'), { retryAfterMs });

export function certificateRig(level = SUPPORTED_LEVEL) {
  const { stateStore, apply } = stateWithTask();
  const clock = new FakeClock();
  const clusterKey = randomBytes(32);
  apply({ type: 'member-put', member: memberOf(VOTER, { mayVote: true }) });
  apply({ type: 'member-put', member: memberOf(WORKER, { mayVote: false }) });
  apply({ type: 'feature-level', level, members: [VOTER, WORKER] });
  apply({ type: 'cluster-key-put', id: keyIdOf(clusterKey), removals: 0 });
  const world = {
    /** What the authority was asked, such as `order a.test`. */
    asked: [] as string[],
    onOrder: async (_name: string): Promise<void> => {},
    onComplete: async (_name: string): Promise<void> => {},
    /** How far the authority's clock is behind. */
    skewMs: 0,
    startedAtMs: 0,
    hasKey: true,
    canCommit: true,
  };
  let made = 0;
  const keys = { key: () => (world.hasKey ? clusterKey : null) };
  const authority: Authority = {
    newKey: async () => `key ${++made}`,
    async register(_directory, key) {
      world.asked.push('register');
      return { url: `account of ${key}`, thumbprint: 'print' };
    },
    async order(_account, name) {
      world.asked.push(`order ${name}`);
      await world.onOrder(name);
      return `order ${++made}`;
    },
    async complete(_account, { name, url, key }) {
      world.asked.push(`complete ${name}`);
      await world.onComplete(name);
      const validFromMs = clock.nowMs() - world.skewMs;
      return { chain: `${url} with ${key}`, validFromMs, validToMs: validFromMs + 90 * DAY_MS };
    },
  };
  function newMaster() {
    const service = new CertificateService({
      stateStore,
      keys,
      clock,
      logger,
      authority: async () => authority,
      secretService: {
        seal: async (owner, secrets) => succeed(secrets.map((secret) => seal(clusterKey, owner, secret))),
        open: (owner, sealed) => openSecrets(keys, owner, sealed),
      },
      propose: async (command) =>
        world.canCommit ? succeed(apply(command)) : fail({ code: 'INVALID', reason: 'no quorum' }),
    });
    service.start();
    /** Sends a node's list after a while, and returns what the authority was asked for it. */
    const want = async (names: readonly ServedName[], afterMs = 0, from = VOTER) => {
      clock.advance(afterMs);
      service.want(from, {
        type: 'certificates-wanted',
        directory: DIRECTORY,
        names,
        upMs: clock.nowMs() - world.startedAtMs,
      });
      await settled();
      return world.asked.splice(0);
    };
    return { service, want };
  }
  function addDomain(name: string) {
    const atMs = clock.nowMs();
    const target = { type: 'function', name: TASK.name, alias: null } as const;
    apply({ type: 'domain-grant-put', grant: { pattern: name, tenant: 'default', createdAtMs: atMs } });
    apply({ type: 'domain-put', domain: { name, tenant: 'default', target, updatedAtMs: atMs } });
  }
  const record = (name: string) => stateStore.certificates.get({ directory: DIRECTORY, name });
  return { stateStore, apply, clock, keys, world, newMaster, addDomain, record, ...newMaster() };
}
