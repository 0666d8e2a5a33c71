/** Determines the possible completions of the last word from the command tree, without contacting a node. */
import type { Command, Option } from 'commander';

export interface Suggestion {
  readonly value: string;
  readonly about: string;
}

export interface Expected {
  readonly words: readonly Suggestion[];
  /** The name of the expected value, such as `run` or `file`, when the completions are not limited to `words`. */
  readonly value: string | null;
  /** The part of the last word before the value, such as `--node=`. */
  readonly prefix: string;
}

/** The parser's state before the last word. */
interface Position {
  readonly command: Command;
  /** The number of positional arguments so far. */
  readonly taken: number;
  /** The option whose value comes next, if any. */
  readonly option: Option | null;
  /** Whether `--` has been seen, after which no word is an option. */
  readonly isPlain: boolean;
}

/**
 * Returns what may complete the last word.
 * @param words the words after `fsched`; the last one is being typed and may be empty
 */
export function expectedAt(program: Command, words: readonly string[]): Expected {
  const last = words.at(-1) ?? '';
  const { command, taken, option, isPlain } = words.slice(0, -1).reduce(step, {
    command: program,
    taken: 0,
    option: null,
    isPlain: false,
  });
  if (option !== null) return valuesOf(option, '');
  if (!isPlain && last.startsWith('-')) {
    const [flag = '', value] = last.split('=', 2);
    const named = value === undefined ? null : findOption(command, flag);
    if (named !== null) return valuesOf(named, `${flag}=`);
    const options = command.createHelp().visibleOptions(command);
    return oneOf(options.map(({ long, short, description }) => [long ?? short ?? '', description]));
  }
  if (taken === 0 && command.commands.length > 0)
    return oneOf(command.commands.map((each) => [each.name(), each.description()]));
  const argument = command.registeredArguments[taken];
  if (argument?.argChoices) return oneOf(argument.argChoices.map((choice) => [choice, '']));
  return { words: [], value: argument?.name() ?? null, prefix: '' };
}

function step(position: Position, word: string): Position {
  const { command, taken, option, isPlain } = position;
  if (option !== null) return { ...position, option: null };
  if (!isPlain && word === '--') return { ...position, isPlain: true };
  if (!isPlain && word.startsWith('-')) {
    const named = word.includes('=') ? null : findOption(command, word);
    return { ...position, option: named?.required ? named : null };
  }
  const named = taken === 0 ? findCommand(command, word) : undefined;
  return named === undefined ? { ...position, taken: taken + 1 } : { ...position, command: named };
}

const findCommand = (parent: Command, word: string): Command | undefined =>
  parent.commands.find((each) => each.name() === word || each.aliases().includes(word));

const findOption = (command: Command, flag: string): Option | null =>
  command.options.find(({ long, short }) => flag === long || flag === short) ?? null;

function valuesOf({ argChoices, flags }: Option, prefix: string): Expected {
  if (argChoices)
    return oneOf(
      argChoices.map((choice) => [choice, '']),
      prefix,
    );
  return { words: [], value: /[<[]([^\].>]+)/.exec(flags)?.[1] ?? null, prefix };
}

const oneOf = (words: readonly (readonly [value: string, about: string])[], prefix = ''): Expected => ({
  words: words.map(([value, about]) => ({ value, about })),
  value: null,
  prefix,
});
