/**
 * Creates files in a run directory, or leaves them to the launcher. Each costs the daemon up to four trips to the thread
 * pool, and a process with a virtual environment has dozens.
 */
import { join } from 'node:path';
import pMap from 'p-map';
import { makeDirectory } from '../isolation/work-directory.ts';
import type { DirectoryEntry } from '../launcher/frames.ts';
import { makeFile, makeLink } from './directories.ts';
import type { LaunchPlan, RunContext } from './step.ts';

/** Keeps the message to the launcher within its limits on bytes and on words. */
const MAX_PENDING_LENGTH = 512 * 1024;
const ENTRY_LENGTH = 128;
const AT_A_TIME = 4;

type Place = Pick<RunContext, 'directory' | 'owner' | 'kill'>;

/** @param entries with paths in the run directory, parents before their children */
export async function addEntries(
  entries: readonly DirectoryEntry[],
  { access }: Pick<LaunchPlan, 'access'>,
  run: Place,
): Promise<void> {
  const all = [...(access.pending ?? []), ...entries];
  const length = all.reduce((sum, [name, text]) => sum + ENTRY_LENGTH + name.length + (text?.length ?? 0), 0);
  if (access.pending !== undefined && length <= MAX_PENDING_LENGTH) {
    access.pending = all;
    return;
  }
  delete access.pending;
  const errors: unknown[] = [];
  // After a failure, cleanup must not race with entries that are still being created.
  const attempt = async (entry: DirectoryEntry): Promise<void> => {
    if (errors.length === 0 && !run.kill.aborted)
      await create(entry, run).catch((error) => errors.push(error));
  };
  const levels = Map.groupBy(all, ([name]) => name.split('/').length);
  for (const [, level] of [...levels].sort(([a], [b]) => a - b))
    await pMap(level, attempt, { concurrency: AT_A_TIME });
  if (errors.length > 0) throw errors[0];
}

function create([name, content, kind]: DirectoryEntry, { directory, owner }: Place): Promise<void> {
  const path = join(directory, name);
  if (content === null) return makeDirectory(path, owner);
  return kind === 'link'
    ? makeLink(content, path, owner)
    : makeFile(path, content, owner, kind === 'program' ? 0o500 : 0o400);
}
