/** The cron schedules, as `fsched schedule list` shows them. */
import { useState } from 'preact/hooks';
import type { Schedule } from '../../../client/index.ts';
import { shellLine } from '../../base/lib/shell-quote.ts';
import { fsched } from './api.ts';
import { headersFor } from './function-names.ts';
import { StateWord } from './marks.tsx';
import { RequestButton } from './request-button.tsx';
import { addressOf } from './route.ts';
import { mayManage, maySubmit } from './state.ts';
import { POLL_MS, useApi } from './use-api.ts';
import { ErrorText, Section, Table } from './widgets.tsx';

const formatMoment = (at: string): string =>
  new Date(at).toLocaleString([], { dateStyle: 'medium', timeStyle: 'short', hourCycle: 'h23' });

export function ScheduleList() {
  const [changes, setChanges] = useState(0);
  const { value, error } = useApi((signal) => fsched.GET('/schedules', { signal }), [changes], POLL_MS);
  const toggle = ({ name, tenant, paused, command }: Schedule) => {
    const label = paused ? 'Resume' : 'Pause';
    const request = {
      params: { path: { name } },
      body: { paused: !paused },
      headers: headersFor({ tenant }),
    };
    const ask = () =>
      fsched.POST('/schedules/{name}/pause', request).finally(() => setChanges((total) => total + 1));
    const isAllowed = command === undefined || mayManage.value;
    return (
      isAllowed && <RequestButton key={label} label={label} title={`${label} schedule ${name}`} ask={ask} />
    );
  };
  return (
    <Section title="Schedules">
      <ErrorText error={error} />
      {value !== null && (
        <Table<Schedule>
          rows={value.schedules}
          keyOf={({ tenant, name }) => `${tenant}/${name}`}
          optional={['Tenant', 'Function', 'Cron', 'Next']}
          empty='No schedules. "fsched schedule add" runs a function or a command at set times.'
          columns={{
            Schedule: ({ name }) => <code>{name}</code>,
            Tenant: ({ tenant }) => tenant,
            Function: ({ function_name: name, command }) => (
              <>
                <code>{name}</code>
                {command && <div class="last-error soft">{shellLine(command)}</div>}
              </>
            ),
            Cron: ({ cron, timezone }) => (
              <>
                <code>{cron}</code> <span class="soft">{timezone}</span>
              </>
            ),
            Next: ({ paused, next_at: at }) => (paused ? 'paused' : at === null ? 'never' : formatMoment(at)),
            'Last run': (schedule) => <LastRun schedule={schedule} />,
            ...(maySubmit.value && { Actions: toggle }),
          }}
        />
      )}
    </Section>
  );
}

/** A run that succeeded must not hide that later times have had none. */
function LastRun({ schedule }: { readonly schedule: Schedule }) {
  const { last_run: run, last_skipped: skipped, trouble } = schedule;
  const isSkipped = skipped !== null && skipped.due_at > (run?.due_at ?? '');
  return (
    <>
      {run?.state ? (
        <a href={addressOf('runs', run.run_id)} title={`Due ${formatMoment(run.due_at)}`}>
          <StateWord state={run.state} />
        </a>
      ) : (
        run && 'expired'
      )}
      {run === null && '–'}
      {isSkipped && (
        <div class="last-error">
          Skipped {formatMoment(skipped.due_at)}: {skipped.reason}
        </div>
      )}
      {trouble !== null && <div class="last-error">Due, with no run yet: {trouble}</div>}
    </>
  );
}
