/** Above every view: what is wrong, in the words of the cluster, which say what to do. */
import { formatAge } from '../lib/format.ts';
import { cluster, link } from './state.ts';

const MOST_REASONS = 4;

export function Trouble() {
  const { members = [], health } = cluster.value ?? {};
  const told = link.value;
  if (told.state === 'lost') {
    const others = members.filter(({ host }) => host !== location.hostname);
    return (
      <section class="trouble" role="alert">
        <p>
          <strong>{told.message}.</strong> It is asked until it answers; what you see is what it last said.
        </p>
        {members.length > 1 && (
          <p>
            Every other member serves this page, too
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
  const reasons = health?.reasons ?? [];
  if (told.state !== 'old' && reasons.length === 0) return null;
  return (
    <section class="trouble" aria-label="What to look at">
      {told.state === 'old' && (
        <p role="status">
          <strong>There is no master now.</strong> This is what the node itself knows,{' '}
          {told.ageSeconds > 1e6 ? 'of an unknown time' : `from ${formatAge(told.ageSeconds * 1000)}`}; it
          goes on by itself once a majority of the voters is up.
        </p>
      )}
      <Reasons reasons={reasons.slice(0, MOST_REASONS)} />
      {reasons.length > MOST_REASONS && (
        <details>
          <summary>and {reasons.length - MOST_REASONS} more</summary>
          <Reasons reasons={reasons.slice(MOST_REASONS)} />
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

/** Nodes mostly serve REST on the same port. */
function elsewhere(host: string): string {
  const url = new URL(location.href);
  url.hostname = host.includes(':') ? `[${host}]` : host;
  return url.href;
}
