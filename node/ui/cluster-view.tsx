/** The first view: what the cluster has, who has it now, who had it lately, and what happens. */

import type { Worker } from '../../client/index.ts';
import { formatBytes, plural } from '../lib/format.ts';
import { fsched } from './api.ts';
import { AskButton } from './ask-button.tsx';
import { EventList } from './event-list.tsx';
import { lendable } from './segments.ts';
import { cluster, mayOperate, runs } from './state.ts';
import { Timeline } from './timeline.tsx';
import { WaysBar, WaysLegend } from './ways-bar.tsx';

export function ClusterView() {
  const known = cluster.value;
  if (known === null) return <p class="soft">asking the cluster</p>;
  const { members, master } = known;
  return (
    <>
      <h1 class="hidden">Cluster</h1>
      <Figures />
      <div class="with-rail">
        <div>
          <section aria-labelledby="ways-title">
            <div class="title-row">
              <h2 id="ways-title">Cache, now</h2>
              <WaysLegend domains={members.flatMap(({ alive, llc }) => (alive ? llc : []))} />
            </div>
            {members.map((member) => (
              <Member key={member.id} member={member} isMaster={member.id === master} />
            ))}
          </section>
          <Timeline runs={runs.value} title="Cache, lately" />
        </div>
        <EventList />
      </div>
    </>
  );
}

function Figures() {
  const { members = [], queued = 0, running = 0 } = cluster.value ?? {};
  const up = members.filter(({ alive }) => alive);
  const ways = lendable(up.flatMap(({ llc }) => llc));
  const figures = [
    [up.length, `of ${plural(members.length, 'node')} up`],
    [ways.lent, `of ${plural(ways.inAll, 'way')} lent`],
    [running, running === 1 ? 'run goes on' : 'runs go on'],
    [queued, queued === 1 ? 'waits' : 'wait'],
  ] as const;
  return (
    <ul class="figures" aria-label="In numbers">
      {figures.map(([count, what]) => (
        <li key={what}>
          <strong>{count}</strong> {what}
        </li>
      ))}
    </ul>
  );
}

/** What an operator does with a node before he stops it, and after. */
function Care({ member, isMaster }: { readonly member: Worker; readonly isMaster: boolean }) {
  const { id, name, alive, drained, role } = member;
  return (
    <p class="buttons">
      {alive && !isMaster && !drained && role === 'voter' && (
        <AskButton
          label="Hand over"
          title={`Hand over to ${name}`}
          ask={() => fsched.POST('/cluster/master/transfer', { body: { to: id } })}
        />
      )}
      <AskButton
        label={drained ? 'Undrain' : 'Drain'}
        title={drained ? `Undrain ${name}` : `Drain ${name}`}
        ask={() =>
          fsched.POST('/cluster/workers/{id}/drain', {
            params: { path: { id } },
            body: { drained: !drained },
          })
        }
      />
    </p>
  );
}

/** Its troubles are told above, with those of all. */
function Member({ member, isMaster }: { readonly member: Worker; readonly isMaster: boolean }) {
  const { name, role, alive, drained, cpus, load, enforcement, llc, lag } = member;
  const facts = [
    isMaster ? null : role,
    cpus === null ? null : plural(cpus, 'CPU'),
    load === null ? null : `load ${load.toFixed(1)}`,
    enforcement === 'enforced' ? null : enforcement,
    lag === null || lag < 100 ? null : `${lag} entries behind`,
  ].filter((fact) => fact !== null);
  return (
    <article class={`member ${alive ? '' : 'down'}`} aria-label={name}>
      <div class="member-name">
        <h3>
          {name}
          {isMaster && <span class="tag leads">master</span>}
          {drained && <span class="tag">drained</span>}
          {!alive && <span class="tag bad">down</span>}
        </h3>
        <p class="soft">{alive ? facts.join(' · ') : role}</p>
        {mayOperate.value && <Care member={member} isMaster={isMaster} />}
      </div>
      <div>
        {alive && llc.map((domain) => <WaysBar key={domain.id} domain={domain} many={llc.length > 1} />)}
        {alive && llc.length === 0 && <p class="soft">nothing is known of its cache yet</p>}
        {!alive && <p class="soft">it does not answer, so nothing is lent there</p>}
      </div>
      <p class="member-free">
        {alive && llc[0] !== undefined && (
          <>
            <strong>{member.free_ways}</strong> free{' '}
            <span class="soft">× {formatBytes(llc[0].way_bytes)}</span>
          </>
        )}
      </p>
    </article>
  );
}
