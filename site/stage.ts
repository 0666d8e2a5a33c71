/** Gathers the pages of the site: the documents, with links for the site, and the reference of REST. */
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type Known, pageOf, relink } from './links.ts';
import { DOCUMENTS, NAVIGATION, ROOT } from './navigation.ts';

const STAGE = join(import.meta.dirname, 'dist/pages');

/** What only the site has: the head of its first page. */
export const HOME = 'site/home.md';

/** A page that is no document, but made of what the program knows of itself. */
export interface GeneratedPage {
  /** Where the navigation has it, after the documents there. */
  readonly group: string;
  readonly title: string;
  /** Its file, from the root of the site. */
  readonly page: string;
  readonly text: string;
}

const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8');

function write(page: string, text: string): void {
  const path = join(STAGE, page);
  mkdirSync(dirname(path), { recursive: true });
  // What is the same stays: a server that follows changes would load it again.
  if (!existsSync(path) || readFileSync(path, 'utf8') !== text) writeFileSync(path, text);
}

/** Without headings there is nothing to list beside the text, which gets that room. */
const framed = (text: string): string => (/^## /m.test(text) ? text : `---\naside: false\n---\n\n${text}`);

/** Gives the row of each error an anchor, so that the reference can lead there. */
const withAnchors = (text: string): string =>
  text.replace(/^\| (`([A-Z_]+)`) \|/gm, (_, shown: string, code: string) => {
    return `| <a id="${code.toLowerCase()}"></a>${shown} |`;
  });

/** The README's introduction and examples, for the home page. */
function beginning(readme: string): string {
  const end = readme.indexOf('\n## When to use it\n');
  if (end === -1) throw new Error('README.md has no heading "When to use it", which ends the home page');
  return readme.slice(readme.indexOf('\n'), end);
}

export function stageDocuments(): void {
  const known: Known = {
    documents: DOCUMENTS,
    exists: (file) => existsSync(join(ROOT, file)),
    needs: (file) => cpSync(join(ROOT, file), join(STAGE, 'public/files', file)),
  };
  for (const file of DOCUMENTS) {
    const text = relink(read(file), file, pageOf(file), known);
    write(pageOf(file), framed(file === 'docs/errors.md' ? withAnchors(text) : text));
  }
  write('index.md', `${read(HOME)}${relink(beginning(read('README.md')), 'README.md', 'index.md', known)}`);
}

/** Everything anew, and what stands beside the pages. */
export function stage(generated: readonly GeneratedPage[]): void {
  rmSync(STAGE, { recursive: true, force: true });
  stageDocuments();
  for (const { page, text } of generated) write(page, framed(text));
  write('sidebar.json', JSON.stringify(sidebarOf(generated)));
}

/** As VitePress takes it. */
function sidebarOf(generated: readonly GeneratedPage[]) {
  const linkTo = (page: string) => `/${page}`.replace(/(index)?\.md/, '');
  return NAVIGATION.map(({ title, entries, isFolded = false }) => ({
    text: title,
    collapsed: isFolded,
    items: [
      ...entries.map(({ title: text, link }) => {
        const [file = '', ...anchor] = link.split('#');
        return { text, link: [linkTo(pageOf(file)), ...anchor].join('#') };
      }),
      ...generated
        .filter(({ group }) => group === title)
        .map(({ title: text, page }) => ({ text, link: linkTo(page) })),
    ],
  }));
}
