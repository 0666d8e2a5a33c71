/** The rules of ./remedies.ts for a Go program that lacks generated or embedded files. */
import { dirname, join } from 'node:path';
import { parseGoSource } from '../manifests/go-source.ts';
import { type FrontEnd, frontEnds } from './front-ends.ts';
import type { Project } from './project.ts';
import { type Attempt, chain, lacksPages, type Remedy, type Rule } from './remedy.ts';

const MAX_GO_FILES = 1000;
const HEAD_BYTES = 4 * 1024;
const OUTPUT = /^[\w./-]{0,200}?(?<![a-z])(?:dist|build)(?=\/|$)/;
/** A usual directory of pages, after a name such as `http.Dir`, `Static` or `staticDir`. */
const READ_DIRECTORY =
  /(?:Dir|Static|ServeFile).{0,32}?"(?:\.\/)?((?:\w[\w-]{0,63}\/){0,3}(?:dist|build|static|public|www))(?:\/|\/index\.html)?"/g;

const moduleOf = (build: string): string =>
  /\(cd ([\w./-]{1,128}) && [^()]{0,256}go build /.exec(build)?.[1] ?? '.';

const before = (build: string, step: string, source: string, next = 'go build '): Remedy | undefined =>
  build.includes(step) ? undefined : { source, build: build.replace(next, () => `${step} && ${next}`) };

/** Builds the front end first, and copies its result to where the program expects it, as a Makefile would. */
function withPages(
  build: string,
  frontEnd: FrontEnd,
  source: string,
  target: string,
  create = '',
): Remedy | undefined {
  const { directory } = frontEnd;
  const module = moduleOf(build);
  const copy = `for each in dist build build/client out; do [ -e ${target}/index.html ] || [ ! -e ${directory}/$each/index.html ] || cp -rT ${directory}/$each ${target}; done`;
  return before(
    build,
    chain(build.includes(`cd ${directory} `) ? '' : frontEnd.build.command, create, copy),
    source,
    module === '.' ? undefined : `(cd ${module} && `,
  );
}

const uncompiled: Rule = async ({ project, build, output }) => {
  const [, file, pattern = ''] =
    /^([\w./-]{1,200}\.go):\d+:\d+: pattern (?:all:)?([\w./-]{0,200})/m.exec(output) ?? [];
  if (!build.includes('go build ')) return undefined;
  if (file === undefined && !/: undefined: |no required module provides|no Go files/.test(output))
    return undefined;
  const [, templ] = /github\.com\/a-h\/templ (v[\w.-]{1,64})/.exec(await project.text('go.mod')) ?? [];
  if (file === undefined && templ !== undefined)
    return before(
      build,
      `go run github.com/a-h/templ/cmd/templ@${templ} generate`,
      'the templates that Go needs generated',
    );
  const [frontEnd] = file === undefined ? [] : await frontEnds(project);
  if (file === undefined || frontEnd === undefined)
    return before(build, 'go generate ./...', 'the generated files that Go lacks');
  const target = join(moduleOf(build), dirname(file), pattern.replace(/index\.html$/, ''), '.');
  return withPages(build, frontEnd, `${file}, which embeds ${target}`, target);
};

const sourcesOf = ({ paths }: Project): string[] =>
  paths.filter((path) => /^(?!vendor\/)[\w./-]+(?<!_test)\.go$/.test(path)).slice(0, MAX_GO_FILES);

/** Returns the project's front ends if its Go program has compiled, but lacks pages. */
async function frontEndsIfLacking(attempt: Attempt): Promise<FrontEnd[]> {
  return lacksPages(attempt) && attempt.build.includes('go build ') ? frontEnds(attempt.project) : [];
}

/** Many programs compile without their pages: they embed an empty directory, or embed it only with a build tag. */
const unembedded: Rule = async (attempt) => {
  const { project, build } = attempt;
  const [frontEnd] = await frontEndsIfLacking(attempt);
  if (frontEnd === undefined) return undefined;
  for (const file of sourcesOf(project)) {
    const text = await project.text(file, HEAD_BYTES);
    const [embedded] = parseGoSource(text).embeds.flatMap((pattern) => OUTPUT.exec(pattern) ?? []);
    const target = embedded && join(dirname(file), embedded);
    if (!target || /^[.-]|docs?\//.test(target) || project.has(`${target}/index.html`)) continue;
    const [, tag] = /^\/\/go:build (\w{1,32})\r?$/m.exec(text) ?? [];
    const needsTag = tag !== undefined && !build.includes('-tags');
    const tagged = needsTag ? build.replace('go build ', `go build -tags ${tag} `) : build;
    return withPages(tagged, frontEnd, `${file}, which embeds ${target}`, target);
  }
  return undefined;
};

/** Other programs read their pages from a directory that is not the front end's own output. */
const uncopied: Rule = async (attempt) => {
  const { project, build } = attempt;
  const [frontEnd] = await frontEndsIfLacking(attempt);
  if (frontEnd === undefined) return undefined;
  const module = moduleOf(build);
  for (const file of sourcesOf(project))
    for (const [, path = ''] of (await project.text(file)).matchAll(READ_DIRECTORY)) {
      const target = join(module, path);
      // The front end's build alone fills its own directory.
      if (`${target}/`.startsWith(`${frontEnd.directory}/`) || target.includes('..')) continue;
      if (project.paths.some((each) => each.startsWith(`${target}/`) && !each.includes('/.'))) continue;
      const parent = dirname(target);
      const create = parent === '.' || project.hasDirectory(parent) ? '' : `mkdir -p ${parent}`;
      return withPages(build, frontEnd, `${file}, which reads ${target}`, target, create);
    }
  return undefined;
};

export const GO_RULES: readonly Rule[] = [uncompiled, unembedded, uncopied];
