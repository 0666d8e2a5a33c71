/** The banner above every view, with connection problems and the cluster's health warnings. */
import { formatAge } from '../../base/lib/format.ts';
import { cluster, link, mayOperate, maySubmit } from './state.ts';

const MAX_REASONS = 4;

/** @param hasProblemList whether the view below lists all problems itself */
export function WarningBanner({ hasProblemList }: { readonly hasProblemList: boolean }) {
  const { members = [], health } = cluster.value ?? {};
  const connection = link.value;
  if (connection.state === 'lost') {
    const others = members.filter(({ host }) => host !== location.hostname);
    return (
      <section class="trouble" role="alert">
        <p>
          <strong>{connection.message}.</strong> Reconnecting. The data shown may be out of date.
        </p>
        {members.length > 1 && (
          <p>
            The other nodes also serve this dashboard
            {others.length > 0 && ': '}
            {others.map(({ id, name, host }) => (
              <a key={id} href={elsewhere(host)}>
                {name}
              </a>
            ))}
            .
          </p>
        )}
      </section>
    );
  }
  // A warning is shown only to a caller who can act on it.
  const own = maySubmit.value ? health?.tenant_reasons : [];
  const reasons = hasProblemList ? [] : ((mayOperate.value ? health?.reasons : own) ?? []);
  if (connection.state !== 'old' && reasons.length === 0) return null;
  return (
    <section class="trouble" aria-label="Health warnings">
      {connection.state === 'old' && (
        <p role="status">
          <strong>The cluster has no master.</strong> This is the node's local data,{' '}
          {connection.ageSeconds > 1e6 ? 'of unknown age' : `from ${formatAge(connection.ageSeconds * 1000)}`}
          . Updates resume when a quorum of voters is up.
        </p>
      )}
      <Reasons reasons={reasons.slice(0, MAX_REASONS)} />
      {reasons.length > MAX_REASONS && (
        <details>
          <summary>and {reasons.length - MAX_REASONS} more</summary>
          <Reasons reasons={reasons.slice(MAX_REASONS)} />
        </details>
      )}
    </section>
  );
}

function Reasons({ reasons }: { readonly reasons: readonly string[] }) {
  return (
    <ul>
      {reasons.map((reason) => (
        <li key={reason}>{reason}</li>
      ))}
    </ul>
  );
}

/** This page's URL on another node, assuming that the node serves REST on the same port. */
function elsewhere(host: string): string {
  const url = new URL(location.href);
  url.hostname = host.includes(':') ? `[${host}]` : host;
  return url.href;
}
