/** The rules of ./remedies.ts for a program that prints its usage and ends, because it lacks arguments. */
import { basename } from 'node:path';
import { finalStageOf } from './image-plan.ts';
import type { Attempt, Rule } from './remedy.ts';

const SUBCOMMANDS = 'serve server runserver startserver webserver web http listen start run'.split(' ');
const PORT_OPTION = /(?: --?[\w-]{1,32}[= ]\$PORT)?$/;
/** A script with one of these works only in its image, where it is root. */
const NEEDS_ROOT = /\b(?:chown|gosu|su-exec|setpriv|sudo|(?:user|group)(?:add|mod)|add(?:user|group))\b/;

/** These two recognize the commands of the rules below, which are guesses too. */
export const isEntryScript = (serve: string): boolean => /^bash \.\/\S+\.sh$/.test(serve);
export const withoutSubcommand = (serve: string): string =>
  serve.replace(new RegExp(` (?:${SUBCOMMANDS.join('|')})(?= -)`), '');

function usageIn({ symptoms, output }: Attempt): string | undefined {
  const at = output.search(/usage\b|commands:/i);
  return at >= 0 && symptoms.hasExited ? output.slice(at) : undefined;
}

/** Click's short usage lists no commands, so the README must show one. */
const subcommand: Rule = async (attempt) => {
  const { project, serve } = attempt;
  const usage = usageIn(attempt);
  if (usage === undefined || serve === '') return undefined;
  const [, program] = /^usage: ([\w-]{1,64}) \[OPTIONS\] COMMAND/i.exec(usage) ?? [];
  const readme = project.paths.find((path) => /^readme\.(?:md|rst)$/i.test(path));
  const text = program && readme ? await project.text(readme) : '';
  const listed = SUBCOMMANDS.find((name) =>
    new RegExp(`^[ \\t│]{1,16}${name}(?:[ ,\\t]|$)|[{,|]${name}[,|}]`, 'm').test(usage),
  );
  const name = listed ?? SUBCOMMANDS.find((each) => new RegExp(`${program} ${each}\\b`).test(text));
  if (name === undefined || serve.replace(PORT_OPTION, '').endsWith(` ${name}`)) return undefined;
  const isMisplaced = /no such option|unrecognized arguments/i.test(usage);
  return {
    source: listed ? "the commands that the program's help lists" : `the command in ${readme}`,
    serve: serve
      .replace(/(?<=exec bin\/[\w-]{1,64});/, ` ${name};`)
      .replace(isMisplaced ? PORT_OPTION : /$/, ` ${name}$&`),
  };
};

/** An entry point script may compute its program's arguments, which no translation can follow. */
const entryScript: Rule = async (attempt) => {
  const { project, serve } = attempt;
  if (usageIn(attempt) === undefined) return undefined;
  const { file, stage } = (await finalStageOf(project)) ?? {};
  const start = stage?.settings.get('entrypoint') ?? stage?.settings.get('cmd') ?? '';
  const name = /[\w-]{1,64}\.sh\b/.exec(start)?.[0];
  const script = project.paths.find((path) => basename(path) === name);
  if (script === undefined || serve.includes(script)) return undefined;
  const text = await project.text(script);
  if (NEEDS_ROOT.test(text) || text.includes(`${stage?.directory}/`)) return undefined;
  return { source: `the entry point of ${file}`, serve: `bash ./${script}` };
};

export const USAGE_RULES: readonly Rule[] = [subcommand, entryScript];
