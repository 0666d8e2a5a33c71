/** Names the projects that are written for Bun or Deno, which fsched does not provide. */
import type { Table } from '../manifests/inputs.ts';
import type { Project } from './project.ts';
import { type Remark, remarksOf } from './remark.ts';
import { namedWords, packagesOf } from './scripts.ts';

const RUNTIMES = [
  { name: 'Deno', files: ['deno.json', 'deno.jsonc', 'deno.lock'], packages: ['@types/deno'] },
  { name: 'Bun', files: ['bunfig.toml'], packages: ['@types/bun', 'bun-types'] },
];
const ENTRY = /^(?:src\/)?(?:index|main|mod|app|server)\.[jt]sx?$/;
const REMEDY = "use only Node's APIs and export default { fetch }, or deploy it with a Dockerfile";

/** Returns a line that explains why a project cannot start as it is, if it has a sign of such a runtime. */
export async function otherRuntimeIn(project: Project): Promise<string[]> {
  const declared = packagesOf(await project.table('package.json'));
  const entries = project.paths.filter((path) => project.paths.length === 1 || ENTRY.test(path));
  for (const { name, files, packages } of RUNTIMES) {
    let sign = files.find((file) => project.has(file)) ?? packages.find((each) => declared.includes(each));
    for (const file of entries) if ((await project.text(file)).includes(`${name}.serve(`)) sign ??= file;
    if (sign !== undefined)
      return [`${sign} shows that this is a ${name} project, but fsched runs Node: ${REMEDY}`];
  }
  return [];
}

/** A Fetch module may run on Node anyway. But without a package.json, its imports are probably not Node's. */
export const fetchRuntimeRemarks = async (project: Project): Promise<Remark[]> =>
  remarksOf(await otherRuntimeIn(project), project.has('package.json') ? 'obstacle' : 'cause');

/** The command is still tried, because a node may have the program. */
export function otherRuntimeRemarks(json: Table, serve: string): Remark[] {
  const programs = namedWords(json, [serve]);
  return RUNTIMES.filter(({ name }) => programs.includes(name.toLowerCase()))
    .filter(({ name }) => !packagesOf(json).includes(name.toLowerCase()))
    .map(({ name }) => ({
      code: 'cause',
      text: `this is a ${name} project, and fsched does not install ${name}: install it in the build, or deploy the project with a Dockerfile`,
    }));
}
