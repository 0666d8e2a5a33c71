/** Reads what detection needs of a Go source file, in linear time. Pure. */

export interface GoSource {
  readonly packageName: string;
  /** Whether a build constraint may leave the file out. */
  readonly isConstrained: boolean;
  readonly imports: readonly string[];
  /** The patterns of its `go:embed` directives, relative to its directory. */
  readonly embeds: readonly string[];
}

const TOKEN = /\/\/.*|\/\*[\s\S]*?(?:\*\/|$)|`[^`]*`?|"(?:[^"\\\n]|\\.)*"?|'(?:[^'\\\n]|\\.)*'?|\w+/g;
/** Imports come before the first of these keywords. */
const DECLARATIONS = ['func', 'var', 'const', 'type'];
/** A constraint that only excludes a tag, such as `!dev`, holds for a plain build. */
const BY_DEFAULT = /^\/\/(?:go:| ?\+)build\s+!(?!(?:linux|unix|cgo|gc|amd64|arm64)\b)\w+\s*$/;

const unquoted = (word: string): string => word.replace(/^["`]|["`]$/g, '');

export function parseGoSource(text: string): GoSource {
  const hasEmbeds = text.includes('//go:embed');
  const head: string[] = [];
  const embeds: string[][] = [];
  let isConstrained = false;
  let isHead = true;
  for (const [token] of text.matchAll(TOKEN)) {
    isHead &&= !DECLARATIONS.includes(token);
    if (!isHead && !hasEmbeds) break;
    if (/^\/\/go:embed\s/.test(token)) embeds.push(token.match(/"[^"]*"|`[^`]*`|\S+/g)?.slice(1) ?? []);
    else if (/^\/\/(?:go:| ?\+)build\s/.test(token))
      isConstrained ||= head.length === 0 && !BY_DEFAULT.test(token);
    else if (isHead && !token.startsWith('/')) head.push(token);
  }
  return {
    packageName: head[1] ?? '',
    isConstrained,
    imports: head.filter((token) => /^["`]/.test(token)).map(unquoted),
    embeds: embeds.flat().map((word) => unquoted(word).replace(/^all:/, '')),
  };
}
