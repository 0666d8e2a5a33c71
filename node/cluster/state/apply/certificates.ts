/** Commands for HTTPS certificates and ACME accounts. */
import type { Certificate } from '../../../../protocols/schema/certificate.ts';
import type { State } from '../registry.ts';
import { STALE } from '../results.ts';
import { changed, type Handlers } from './handler.ts';

type Versioned = Pick<Certificate, 'revision' | 'secrets'>;

/** A secret that is kept needs no current key, so a failure can be recorded while a rotation of the key is due. */
function mayReplace({ versions, clusterKeys }: State, old: Versioned | undefined, next: Versioned): boolean {
  const added = next.secrets.filter(
    ({ sealed }) => !old?.secrets.some((each) => each.sealed?.box === sealed?.box),
  );
  return (
    versions.supports('certificates') &&
    next.revision === (old?.revision ?? 0) + 1 &&
    clusterKeys.accepts(added)
  );
}

export const CERTIFICATE_HANDLERS = {
  'acme-account-put': (state, { account }) => {
    if (!mayReplace(state, state.acmeAccounts.get(account), account)) return STALE;
    state.acmeAccounts.put(account);
    return changed(state, 'members');
  },
  'certificate-put': (state, { certificate }) => {
    if (!mayReplace(state, state.certificates.get(certificate), certificate)) return STALE;
    state.certificates.put(certificate);
    return changed(state, 'members');
  },
  'certificate-delete': (state, command) => {
    if (state.certificates.get(command)?.revision !== command.revision) return STALE;
    state.certificates.delete(command);
    return changed(state, 'members');
  },
} satisfies Partial<Handlers>;
