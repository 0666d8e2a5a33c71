/** The frame around every view: the master, the connection status, navigation and warnings. */

import type { ComponentChildren } from 'preact';
import { useEffect } from 'preact/hooks';
import { knownToken, signOut } from './api.ts';
import { ArrayView } from './array-view.tsx';
import { ArraysView } from './arrays-view.tsx';
import { ClusterView } from './cluster-view.tsx';
import { DomainsView } from './domains-view.tsx';
import { findTask } from './function-names.ts';
import { FunctionsView } from './functions-view.tsx';
import { useKeys } from './keys.tsx';
import { Login } from './login.tsx';
import { NodesView, NodeView } from './nodes-view.tsx';
import { addressOf, route } from './route.ts';
import { RunView } from './run-view.tsx';
import { RunsView } from './runs-view.tsx';
import { caller, cluster, isPaused, link, nodeName, togglePause } from './state.ts';
import { TenantsView } from './tenants-view.tsx';
import { ThemeButton } from './theme.tsx';
import { TriggersView } from './triggers-view.tsx';
import { WarningBanner } from './warning-banner.tsx';

const VIEWS = [
  { part: '', title: 'Cluster', key: '1' },
  { part: 'runs', title: 'Runs', key: '2' },
  { part: 'functions', title: 'Functions', key: '3' },
  { part: 'arrays', title: 'Arrays', key: '4' },
  { part: 'nodes', title: 'Nodes', key: '5' },
  { part: 'tenants', title: 'Tenants', key: '6' },
  { part: 'domains', title: 'Domains', key: '7' },
  { part: 'triggers', title: 'Triggers', key: '8' },
] as const;

function currentView(): ComponentChildren {
  const [view = '', id] = route.value;
  if (view === 'runs') return id === undefined ? <RunsView /> : <RunView key={id} id={id} />;
  if (view === 'functions' || view === 'deploy' || view === 'failed')
    return <FunctionsView view={view} id={id ?? null} />;
  if (view === 'arrays') return id === undefined ? <ArraysView /> : <ArrayView key={id} id={id} />;
  if (view === 'nodes') return id === undefined ? <NodesView /> : <NodeView wanted={id} />;
  if (view === 'tenants') return <TenantsView />;
  if (view === 'domains') return <DomainsView />;
  if (view === 'triggers') return <TriggersView />;
  return <ClusterView />;
}

export function Page() {
  const [first = '', id] = route.value;
  const view = first === 'deploy' || first === 'failed' ? 'functions' : first;
  const title = VIEWS.find(({ part }) => part === view)?.title ?? 'Cluster';
  const subject = first === 'functions' && id !== undefined ? findTask(id)?.name : undefined;
  useEffect(() => {
    document.title = [subject, title, 'fsched'].filter(Boolean).join(' · ');
  }, [subject, title]);
  const help = useKeys(VIEWS);
  if (caller.value === null || caller.value === undefined) return <Login />;
  return (
    <>
      <button type="button" class="skip" onClick={skip}>
        Skip to content
      </button>
      <header class="top">
        <a class="brand" href={addressOf()}>
          fsched
        </a>
        <nav aria-label="Views">
          {VIEWS.map(({ part, title, key }) => (
            <a
              key={part}
              href={part === '' ? addressOf() : addressOf(part)}
              aria-current={view === part ? 'page' : undefined}
              title={`${title} (key ${key})`}
            >
              {title}
            </a>
          ))}
        </nav>
        <Freshness />
        <div class="tools">
          <button type="button" class="plain" aria-pressed={isPaused.value} onClick={togglePause}>
            {isPaused.value ? 'Resume' : 'Pause'}
          </button>
          <ThemeButton />
          <Who />
        </div>
      </header>
      <WarningBanner hasProblemList={title === 'Cluster'} />
      <main id="main" tabIndex={-1}>
        {currentView()}
      </main>
      {help}
    </>
  );
}

function skip(): void {
  document.getElementById('main')?.focus();
}

/** Shows the master and whether the displayed data is current. */
function Freshness() {
  const { state } = link.value;
  const { master, term } = cluster.value ?? {};
  const status =
    state === 'lost'
      ? 'Disconnected'
      : state === 'old' || !master
        ? 'No master'
        : `${nodeName(master)} is master, term ${term}`;
  const word = isPaused.value ? 'held' : state;
  return (
    <p class={`fresh ${word}`} role="status">
      <span class="dot" aria-hidden="true" />
      {isPaused.value ? 'Updates paused' : state === 'connecting' ? 'Connecting…' : status}
    </p>
  );
}

function Who() {
  const { who, scope } = caller.value ?? { who: '', scope: '' };
  return (
    <span class="who">
      <span title={`Token scope: ${scope}`}>
        {who} <span class="soft">{scope}</span>
      </span>
      {knownToken() !== null && (
        <button type="button" class="plain" onClick={() => signOut('asked')}>
          Sign out
        </button>
      )}
    </span>
  );
}
