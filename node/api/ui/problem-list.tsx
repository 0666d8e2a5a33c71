/** The top of the first page: the cluster's one list of problems, as `fsched status` shows it. */
import { functionKey } from '../../base/lib/function-reference.ts';
import { MissingNodes } from './call-stats.tsx';
import { StatusWord, useFunctionRows } from './function-health.tsx';
import { versions } from './function-names.ts';
import { headlineOf, type ListedProblem, linkOfProblem } from './function-status.ts';
import { plainText } from './plain-text.ts';
import { addressOf } from './route.ts';
import { cluster, link, maySubmit } from './state.ts';

const FIRST_ROWS = 8;

export function HealthOverview() {
  const { rows, report } = useFunctionRows();
  const health = link.value.state === 'lost' ? undefined : cluster.value?.health;
  const { problems = [], omitted_problems: omitted = 0 } = health ?? {};
  const { state, title, detail } = headlineOf(problems.length + omitted, rows, report);
  return (
    <section class="health-overview" aria-label="Health">
      <h2 class="big">
        <StatusWord of={state} text={title} />
      </h2>
      <p class="soft">
        {state === 'empty' && maySubmit.value && <a href={addressOf('deploy')}>Deploy a function</a>}
        {report.error === null && detail !== '' ? <a href={addressOf('functions')}>{detail}</a> : detail}
      </p>
      {report.error === null && <MissingNodes nodes={report.value?.unreachable ?? []} />}
      {problems.length > 0 && <ProblemList label="Problems" problems={problems.slice(0, FIRST_ROWS)} />}
      {problems.length > FIRST_ROWS && (
        <details>
          <summary>and {problems.length - FIRST_ROWS} more</summary>
          <ProblemList label="More problems" problems={problems.slice(FIRST_ROWS)} />
        </details>
      )}
    </section>
  );
}

const newestIdOf = (named: Parameters<typeof functionKey>[0]): string | undefined =>
  versions.value.get(functionKey(named))?.[0]?.task_id;

interface ProblemListProps {
  readonly label: string;
  readonly problems: readonly ListedProblem[];
}

const ProblemList = ({ label, problems }: ProblemListProps) => (
  <ul class="problems" aria-label={label} data-list>
    {problems.map((problem) => {
      const target = linkOfProblem(problem, newestIdOf);
      return (
        <li key={problem.message} class="problem">
          <p>{plainText(problem.message)}</p>
          {target !== null && (
            <a data-row href={addressOf(...target.path)}>
              {target.title}
              <span class="hidden">: {problem.name}</span>
            </a>
          )}
        </li>
      );
    })}
  </ul>
);
