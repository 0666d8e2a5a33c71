/** The process types of a function, with links to their logs. */

import type { WorkerGroup } from '../health/workers.ts';
import { pathOfTab } from './function-tabs.ts';
import { addressOf } from './route.ts';
import { Section, Table } from './widgets.tsx';

interface WorkerListProps {
  readonly groups: readonly WorkerGroup[];
  readonly reference: string;
  readonly takesCalls: boolean;
}

export const WorkerList = ({ groups, reference, takesCalls }: WorkerListProps) => (
  <Section title="Workers">
    {!takesCalls && <p class="soft">This function has only workers, so it takes no calls.</p>}
    <Table
      rows={groups}
      keyOf={({ type }) => type}
      empty="No process type has a scale."
      columns={{
        Type: ({ type }) => <a href={addressOf(...pathOfTab(reference, 'logs'), type)}>{type}</a>,
        Command: ({ command }) => <code>{command}</code>,
        Running: ({ running, scale }) => `${running} of ${scale}`,
      }}
    />
  </Section>
);
