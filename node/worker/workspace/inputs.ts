/** Stages input files in the working directory. The run gets copies, so it cannot alter a stored blob. */
import { constants, createReadStream } from 'node:fs';
import { chmod, copyFile, open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { giveTo } from '../isolation/work-directory.ts';
import { unlessAborted } from '../outbox.ts';
import { invalidRun, notStarted } from '../process/launch.ts';
import { ancestorsOf, exempt, makeParents } from './directories.ts';
import { checkSpace, PREPARED, type StepFactory } from './step.ts';

/** The most that is copied between two checks for cancellation and free space. */
const CHUNK_BYTES = 1024 ** 2;

export const inputsStep: StepFactory = (run, services) => {
  const { cwd, owner, kill } = run;
  const { inputs } = run.process;
  if (inputs.length === 0) return null;
  const check = (): void => {
    kill.throwIfAborted();
    checkSpace(services);
  };
  return {
    async prepare(plan) {
      const names = inputs.map(({ name }) => name);
      const clash = findClash(names);
      if (clash !== null) return invalidRun(`two inputs use the name "${clash}"; rename one of them`);
      const made = await makeParents(names, run, plan);
      if (!made.ok) return made;
      for (const { name, sha256, size } of inputs) {
        const source = await unlessAborted(kill, services.functions().blobPath(sha256));
        check();
        if (source === null)
          return notStarted(`the input "${name}" is not available from any reachable node; upload it again`);
        const target = join(cwd, name);
        // An input shadows a file of the same name from an unpacked archive.
        await rm(target, { force: true, recursive: true });
        await copy(source, target, size, check);
        await chmod(target, 0o700);
        await giveTo(owner, target);
        exempt(plan, 1, size);
      }
      return PREPARED;
    },
  };
};

/** Returns a name that occurs twice or as both a file and a directory, or null if there is no clash. */
function findClash(names: readonly string[]): string | null {
  const taken = new Set(ancestorsOf(names));
  for (const name of names) {
    if (taken.has(name)) return name;
    taken.add(name);
  }
  return null;
}

async function copy(source: string, target: string, size: number, check: () => void): Promise<void> {
  const { COPYFILE_EXCL, COPYFILE_FICLONE, COPYFILE_FICLONE_FORCE } = constants;
  if (size <= CHUNK_BYTES) return copyFile(source, target, COPYFILE_EXCL | COPYFILE_FICLONE);
  try {
    await copyFile(source, target, COPYFILE_EXCL | COPYFILE_FICLONE_FORCE);
  } catch {
    // The file system has no reflinks. Copy in chunks, because a plain `copyFile` could not be cancelled.
    await using file = await open(target, 'wx', 0o600);
    for await (const chunk of createReadStream(source, { highWaterMark: CHUNK_BYTES })) {
      check();
      await file.writeFile(chunk);
    }
  }
}
