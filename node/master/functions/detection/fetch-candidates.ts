/** The candidates that serve Fetch handlers, and the doubts that they cast on others. */

import { shellQuoted } from '../../../base/lib/shell-quote.ts';
import { shown } from '../../../code/bundle/misnamed.ts';
import type { Project } from '../../../code/plans/project.ts';
import {
  fetchBuildOf,
  findFetchStarts,
  frameworkStartOf,
  isMiddleware,
  isPlatformProject,
  ownerOf,
} from '../../../code/platforms/find.ts';
import { exportsWebHandler, mayTakeRequest } from '../../../code/runtimes/javascript/web-handler.ts';
import type { Candidate } from './candidate.ts';

async function doubtOfOwner(project: Project, file: string, name = '') {
  const owner = await ownerOf(project, { file, name });
  if (owner === undefined) return undefined;
  const place = ` in ${shown(`${owner.root}/`)} (deploy that directory itself, or pack only its contents)`;
  return {
    doubt: `it is part of ${owner.description}${owner.root === '.' ? '' : place}`,
    isOfPlatform: true,
  } as const;
}

/**
 * Returns them, and the handlers with a doubt for each that a platform would call with a request.
 * @param handlers the candidates that take events
 */
export async function withFetchCandidates(
  project: Project,
  handlers: readonly Candidate[],
): Promise<Candidate[]> {
  const starts = await findFetchStarts(
    project,
    handlers.flatMap(({ start }) => (start?.handler?.runtime === 'node' ? start.entry : [])),
  );
  const candidates: Candidate[] = [];
  for (const each of handlers) {
    const { file = '', name = '' } = each.start?.handler ?? {};
    const isOfWorker = ['fetch', 'scheduled'].includes(name) && starts.includes(file);
    const owned = await doubtOfOwner(project, file, name);
    const text = `${file} gets events, as on Lambda: if it takes a Request, add --fetch ${shellQuoted(file)}`;
    if (owned !== undefined) candidates.push({ ...each, ...owned });
    else if (name === 'default' && isMiddleware(project, file) && exportsWebHandler(await project.text(file)))
      candidates.push({
        ...each,
        doubt: each.doubt ?? "it is a site's middleware, which fsched does not run",
      });
    else if (isOfWorker) candidates.push({ ...each, doubt: each.doubt ?? 'it is part of a Fetch handler' });
    else if (name === 'default' && mayTakeRequest(await project.text(file)))
      candidates.push({ ...each, remarks: [...(each.remarks ?? []), { text }] });
    else candidates.push(each);
  }
  const framework = await frameworkStartOf(project);
  if (framework !== undefined && !starts.some(isPlatformProject))
    return [...candidates, { kind: 'fetch', evidence: 'fetch', ...framework }];
  for (const target of starts)
    candidates.push({
      kind: 'fetch',
      evidence: 'fetch',
      source: target,
      settings: { fetch: target },
      builds: await fetchBuildOf(project, target),
      ...(isPlatformProject(target) ? {} : await doubtOfOwner(project, target)),
    });
  return candidates;
}
