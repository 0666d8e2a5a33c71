/** Decides whether a Dockerfile can stand in for a detected server, which runs in production mode. Pure. */

export const DOCKERFILES = ['Dockerfile', 'Containerfile'];

type Derived = readonly { readonly setting: string; readonly value: string; readonly source: string }[];

/** Returns each instruction's name in lower case, with its text. Here-documents are skipped. */
function instructionsOf(dockerfile: string): [name: string, text: string][] {
  const continuation = /^# ?escape ?= ?`/im.test(dockerfile.slice(0, 256)) ? '`\n' : '\\\n';
  const lines = dockerfile
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '' && !line.startsWith('#'))
    .join('\n')
    .replaceAll(continuation, ' ')
    .split('\n');
  const instructions: [string, string][] = [];
  for (let at = 0; at < lines.length; at++) {
    const line = lines[at] ?? '';
    const text = line.replace(/^\S*\s*/, '');
    const [, end] = /(?:^|\s)<<-?["']?([a-z_]\w{0,64})/i.exec(text) ?? [];
    if (end !== undefined) at = lines.includes(end, at) ? lines.indexOf(end, at) : lines.length;
    instructions.push([line.split(/\s/, 1).join().toLowerCase(), text]);
  }
  return instructions;
}

/** Returns the NODE_ENV that the file gives its last stage. */
function modeOf(dockerfile: string): string | undefined {
  const stages = new Map<string, string | undefined>();
  let stage = '';
  let argument: string | undefined;
  for (const [instruction, text] of instructionsOf(dockerfile)) {
    const words = text.toLowerCase().split(/\s+/);
    const value = /(?:^|\s)NODE_ENV[= ]["']?([\w${}]*)/.exec(text)?.[1];
    if (instruction === 'from') {
      stage = words.at(-2) === 'as' ? String(words.at(-1)) : '';
      stages.set(stage, stages.get(words.find((word) => !word.startsWith('--')) ?? ''));
    } else if (instruction === 'arg') argument = value ?? argument;
    else if (instruction === 'env' && value !== undefined)
      stages.set(stage, /^\$\{?NODE_ENV\b/.test(value) ? argument : value);
  }
  return stages.get(stage);
}

/** Returns why the Dockerfile is not tried after the derived server has failed to start, or null. */
export function whyNotDockerfile(
  { name, text }: Record<'name' | 'text', string>,
  derived: Derived,
  variables: readonly string[],
): string | null {
  const isNode = derived.some(
    ({ setting, value, source }) =>
      setting === 'serve' && (/\.js(?:on)?$/.test(source) || value.startsWith('functions-framework')),
  );
  return isNode && !variables.includes('NODE_ENV') && modeOf(text) !== 'production'
    ? `it does not set NODE_ENV=production: to build it anyway, add --dockerfile ${name}`
    : null;
}
