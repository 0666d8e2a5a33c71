/** The documents that the site shows, in the order in which somebody who runs a cluster needs them. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export const ROOT = join(import.meta.dirname, '..');

/** A document, and perhaps a heading in it, under the name that the navigation gives it. */
export interface Entry {
  readonly title: string;
  readonly link: string;
}
export interface Group {
  readonly title: string;
  readonly entries: readonly Entry[];
  /** Folded together until somebody looks for it. */
  readonly isFolded?: boolean;
}

const groupOf = (title: string, links: Readonly<Record<string, string>>): Group => ({
  title,
  entries: Object.entries(links).map(([name, link]) => ({ title: name, link })),
});

const titleOf = (file: string): string =>
  /^# (.+)$/m.exec(readFileSync(join(ROOT, file), 'utf8'))?.[1] ?? file;

/** Each record, by its own heading. */
const decisions: Group = {
  title: 'Decisions',
  isFolded: true,
  entries: [
    { title: 'All in one line each', link: 'docs/decisions/README.md' },
    ...globSync('docs/decisions/[0-9]*.md', { cwd: ROOT })
      .sort()
      .map((link) => ({ title: titleOf(link), link })),
  ],
};

export const NAVIGATION: readonly Group[] = [
  groupOf('Start', {
    'Quick start': 'README.md',
    Deploying: 'docs/deploying.md',
    Functions: 'docs/functions.md',
    'Direct invocation': 'docs/invocations.md',
    Handlers: 'docs/handlers.md',
    'Migrating from Lambda': 'docs/lambda.md',
    'Function URLs': 'docs/function-urls.md',
    Arrays: 'docs/arrays.md',
    'RabbitMQ triggers': 'docs/triggers.md',
    Dependencies: 'docs/dependencies.md',
    Files: 'docs/files.md',
    Results: 'docs/results.md',
    Dashboard: 'docs/dashboard.md',
    Questions: 'docs/faq.md',
    'Beside others': 'docs/comparison.md',
  }),
  groupOf('Operate', {
    Operations: 'docs/operations.md',
    'Reverse proxies': 'docs/reverse-proxy.md',
    'Resource limits': 'docs/limits.md',
    Tuning: 'docs/tuning.md',
    Compatibility: 'docs/compatibility.md',
    Security: 'docs/security.md',
    'When something is wrong': 'README.md#when-something-is-wrong',
    'Input formats': 'docs/input-formats.md',
    Errors: 'docs/errors.md',
  }),
  groupOf('REST', { Guide: 'docs/rest.md' }),
  groupOf('How it works', {
    Architecture: 'docs/architecture.md',
    'The predictor': 'docs/predictor.md',
    Benchmarks: 'docs/benchmarks.md',
    'The data set': 'predictor/data/README.md',
  }),
  decisions,
  groupOf('The project', { Changelog: 'CHANGELOG.md', Contributing: 'CONTRIBUTING.md' }),
];

/** The files of all documents that the navigation leads to. */
export const DOCUMENTS: ReadonlySet<string> = new Set(
  NAVIGATION.flatMap(({ entries }) => entries.map(({ link }) => link.replace(/#.*/, ''))),
);
