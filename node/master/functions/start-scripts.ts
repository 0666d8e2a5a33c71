/** Finds what keeps the scripts and programs of a function's commands from running well. */
import { stat } from 'node:fs/promises';
import { join, normalize } from 'node:path';
import { MAX_NAMED, shown } from '../../code/bundle/misnamed.ts';
import { tableAt } from '../../code/manifests/inputs.ts';
import { developmentRemarks } from '../../code/plans/node-remarks.ts';
import type { Project } from '../../code/plans/project.ts';
import { namedWords, programsOf, scriptOf } from '../../code/plans/scripts.ts';
import { encodingProblem } from '../inputs/submission.ts';

const MAX_WORDS = 128;
const HEAD_BYTES = 512;
const SHELL_SCRIPT = /^.{0,3}#!\S{0,64}(?:\/|env )(?:ba|da|k|z)?sh\b/s;
/** A path that stands where the shell expects a program. */
const PROGRAM_PATH = /(?<=^|[;&|] ?|\bexec )[\w.-]{1,64}\/[\w./-]{1,255}/g;

/** Yields the path and the first bytes of each shell script that the commands name. */
async function* shellScripts(
  project: Project,
  commands: readonly string[],
): AsyncGenerator<[path: string, head: Uint8Array]> {
  for (const path of namedWords(await project.table('package.json'), commands).slice(0, MAX_WORDS)) {
    const head = await project.files.read(path, HEAD_BYTES);
    if (head !== null && (path.endsWith('.sh') || SHELL_SCRIPT.test(Buffer.from(head).toString())))
      yield [path, head];
  }
}

/** A shell fails on such a script with "not found", or keeps a carriage return in each of its values. */
export async function unreadableScripts(project: Project, commands: readonly string[]): Promise<string[]> {
  const lines: string[] = [];
  for await (const [path, head] of shellScripts(project, commands)) {
    const problem = encodingProblem(shown(path), head, 'sh');
    if (problem !== null) lines.push(problem);
  }
  return lines.slice(0, MAX_NAMED);
}

/** Returns the likely causes if a server does not start. A build command may still remove each of them. */
export async function startObstacles(directory: string, project: Project, serve: string): Promise<string[]> {
  const json = await project.table('package.json');
  const texts = [serve, /\b(?:npm|pnpm|yarn) (?:run )?start\b/.test(serve) ? scriptOf(json, 'start') : ''];
  const paths = new Set(
    texts
      .flatMap((text) => text.match(PROGRAM_PATH) ?? [])
      .slice(0, MAX_NAMED)
      .map(normalize),
  );
  const lines: string[] = [];
  for (const path of paths)
    if (project.has(path) && ((await stat(join(directory, path))).mode & 0o100) === 0)
      lines.push(`${path} is not executable: begin it with a line such as #!/bin/sh`);
  if (developmentRemarks(json, serve, '').length > 0) return lines;
  const isIn = (section: string, name: string): boolean => Object.hasOwn(tableAt(json, section), name);
  const pruned = programsOf(json, serve)
    .map(([name = '']) => name)
    .find((name) => isIn('devDependencies', name) && !isIn('dependencies', name));
  if (pruned !== undefined)
    lines.push(
      `${shown(pruned)} is only in "devDependencies", which are not deployed: move it to "dependencies"`,
    );
  return lines;
}
