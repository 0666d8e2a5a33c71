/** The sections of the manual in reading order, from which the site's sidebar and `docs/README.md` are generated. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export const ROOT = join(import.meta.dirname, '..');

export interface Section {
  readonly title: string;
  /** Paths relative to the repository's root. */
  readonly files: readonly string[];
}

/** Returns the pages of a folder of `docs/`: those named in `first`, and then the others in alphabetical order. */
function pagesIn(folder: string, first: string): readonly string[] {
  const named = first.split(' ').map((name) => `docs/${folder}/${name}.md`);
  return [...new Set([...named, ...globSync(`docs/${folder}/*.md`, { cwd: ROOT }).sort()])];
}

export const SECTIONS: readonly Section[] = Object.entries({
  Start: ['README.md', ...pagesIn('start', 'tutorial first-server application installation lambda heroku')],
  Deploy: pagesIn(
    'deploy',
    'deploying detection dependencies secrets build-and-release versions projects stages ci',
  ),
  Write: pagesIn(
    'write',
    'handlers fetch servers static-sites volumes workers django images programs runtimes',
  ),
  Call: pagesIn(
    'call',
    'invocations function-urls streaming authorizers domains runs arrays schedules async-events function-calls event-sources triggers webhooks',
  ),
  Cache: [
    ...pagesIn('cache', 'noisy-neighbours placement cache-allocation observation profiling self-test'),
    'predictor/data/README.md',
  ],
  Operate: pagesIn(
    'operate',
    'operations networking https reverse-proxy tenants dashboard monitoring function-logs tuning',
  ),
  Secure: pagesIn('secure', 'security'),
  Reference: pagesIn('reference', 'cli settings options limits metrics problems errors input-formats'),
  Internals: pagesIn(
    'internals',
    'architecture life-of-a-call life-of-a-deploy scheduling consensus failures runtime-protocol',
  ),
  Decisions: pagesIn('decisions', 'README'),
  Project: ['CHANGELOG.md', 'CONTRIBUTING.md'],
}).map(([title, files]) => ({ title, files }));

/** The files of all documents that have a page on the site. */
export const DOCUMENTS: ReadonlySet<string> = new Set([
  'docs/README.md',
  ...SECTIONS.flatMap(({ files }) => files),
]);

/** Returns a document's label in the navigation, which is normally its first heading. */
export function titleOf(file: string): string {
  if (file === 'README.md') return 'Quick start';
  return /^# (.+)$/m.exec(readFileSync(join(ROOT, file), 'utf8'))?.[1] ?? file;
}
