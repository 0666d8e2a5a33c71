/** Streams the declared outputs of a run into the blob store. A failed run keeps the outputs that it did write. */
import { join, relative } from 'node:path';
import { isValid } from '../../../protocols/schema/check.ts';
import { MAX_RUN_FILES, type RunFile, RunPath } from '../../../protocols/schema/files.ts';
import { messageOf } from '../../../protocols/schema/outcome.ts';
import { printable } from '../../../protocols/schema/text.ts';
import { formatBytes } from '../../base/lib/format.ts';
import type { Collected } from '../process/launch.ts';
import { makeParents } from './directories.ts';
import type { RunContext, StepFactory, WorkspaceServices } from './step.ts';
import { UntrustedEntry } from './untrusted-entry.ts';

/** Limits the directories visited, because the file limit alone does not bound a tree with few files. */
const MAX_DIRECTORIES = 8 * MAX_RUN_FILES;

export const outputsStep: StepFactory = (run, services) => {
  const { outputs } = run.process;
  if (outputs.length === 0) return null;
  return {
    prepare(plan) {
      const { maxFileBytes } = services.functions();
      plan.allowance.bytes += maxFileBytes;
      // Allow one extra byte, so that a file that the kernel cut off is never mistaken for a complete one.
      plan.access.fileBytes = Math.max(plan.access.fileBytes ?? 0, maxFileBytes + 1);
      return makeParents(outputs, run, plan);
    },
    collect: async (wasStopped) =>
      wasStopped ? { problem: 'the run was stopped' } : new Collector(run, services).collect(outputs),
  };
};

class Collector {
  readonly #run: RunContext;
  readonly #services: WorkspaceServices;
  readonly #files = new Map<string, RunFile>();
  #bytes = 0;
  #directories = 0;

  constructor(run: RunContext, services: WorkspaceServices) {
    this.#run = run;
    this.#services = services;
  }

  async collect(outputs: readonly string[]): Promise<Collected> {
    const { user, directory, cwd } = this.#run;
    let problem: string | undefined;
    for (const name of outputs) {
      try {
        // The walk starts above the working directory, which the run could have replaced with a link.
        await using entry = await UntrustedEntry.open(
          directory,
          relative(directory, join(cwd, name)),
          user.user.uid,
        );
        if (entry === null)
          problem ??= `the declared output "${name}" does not exist; write it relative to the working directory`;
        else await this.#visit(name, entry);
      } catch (error) {
        problem ??= `the output "${name}" could not be collected: ${messageOf(error)}`;
      }
    }
    const files = [...this.#files.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
    return { files, ...(problem !== undefined && { problem }) };
  }

  async #visit(name: string, entry: UntrustedEntry): Promise<void> {
    this.#run.kill.throwIfAborted();
    if (!entry.isDirectory) return this.#files.has(name) ? undefined : this.#store(name, entry);
    if (++this.#directories > MAX_DIRECTORIES)
      throw new Error(`the outputs have more than ${MAX_DIRECTORIES} directories; pack them into an archive`);
    for await (const childName of entry.names()) {
      const path = `${name}/${childName}`;
      // A name that is not UTF-8 does not survive decoding, so it is not found again.
      await using child = isValid(RunPath, path) ? await entry.child(childName) : null;
      if (child === null)
        throw new Error(
          `the name "${printable(path)}" is too long, is not UTF-8, or contains a backslash or control character; rename the file`,
        );
      await this.#visit(path, child);
    }
  }

  async #store(name: string, file: UntrustedEntry): Promise<void> {
    const { blobs, maxFileBytes } = this.#services.functions();
    if (this.#files.size === MAX_RUN_FILES)
      throw new Error(`the outputs have more than ${MAX_RUN_FILES} files; pack them into an archive`);
    if (file.size > maxFileBytes)
      throw new Error(
        `"${name}" is larger than ${formatBytes(maxFileBytes)}; write less, or raise --max-file-bytes`,
      );
    // Sparse files and hard links take little space in the run directory, but are written to the blob store in full.
    const maxBytes = maxFileBytes + (this.#services.diskLimitBytes ?? Number.POSITIVE_INFINITY);
    if (this.#bytes + file.size > maxBytes)
      throw new Error(
        `the outputs total more than ${formatBytes(maxBytes)}; write less, or raise --disk-limit`,
      );
    this.#bytes += file.size;
    const stored = await blobs.ingest(file.read(this.#run.kill), file.size);
    if (!stored.ok) throw new Error(stored.error.message);
    this.#files.set(name, { name, ...stored.value });
  }
}
