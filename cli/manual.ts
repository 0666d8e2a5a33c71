/** Generates man(7) pages from the `--help` texts: one for `fsched` and one for each command. */
import type { EventEmitter } from 'node:events';
import type { Command, Option } from 'commander';

export interface ManualOptions {
  readonly version: string;
  /** The release date, such as 2026-01-31. */
  readonly date: string;
}

/** Returns the pages by file name, such as `fsched-run.1`. */
export function manualPages(program: Command, options: ManualOptions): ReadonlyMap<string, string> {
  const pages = [program, ...program.commands].map(
    (command) => [`${pageOf(command)}.1`, page(command, options)] as const,
  );
  return new Map(pages);
}

const pathOf = (command: Command): readonly string[] =>
  command.parent === null ? [command.name()] : [...pathOf(command.parent), command.name()];
const pageOf = (command: Command): string => pathOf(command).join('-');

/** Escapes text for roff. */
const plain = (text: string): string =>
  text
    .replaceAll('\\', '\\e')
    .replaceAll('-', '\\-')
    .replace(/^(?=[.'])/gm, '\\&');
const bold = (text: string): string => `\\fB${plain(text)}\\fR`;
const italic = (text: string): string => `\\fI${plain(text)}\\fR`;

function page(command: Command, { version, date }: ManualOptions): string {
  const name = pageOf(command);
  const isProgram = command.parent === null;
  const others = command.parent === null ? command.commands : [command.parent];
  return [
    `.TH ${plain(name.toUpperCase())} 1 ${date} "fsched ${version}" "User Commands"`,
    '.SH NAME',
    `${plain(name)} \\- ${plain(command.description())}`,
    '.SH SYNOPSIS',
    ...(command.commands.length === 0 || !isProgram
      ? [usage(command)]
      : [`${bold(name)} ${italic('command')}`]),
    ...(isProgram ? [] : command.commands.flatMap((each) => ['.br', usage(each)])),
    ...described(command, '.SH DESCRIPTION'),
    '.SH OPTIONS',
    ...optionsOf(command),
    ...(isProgram
      ? ['.SH COMMANDS', ...command.commands.flatMap(entry)]
      : command.commands.flatMap((each) => [
          `.SH ${plain(each.name().toUpperCase())}`,
          plain(each.description()),
          ...described(each, '.PP'),
          ...optionsOf(each),
        ])),
    '.SH SEE ALSO',
    others.map((each) => `${bold(pageOf(each))}(1)`).join(', '),
    '',
  ].join('\n');
}

const entry = (command: Command): readonly string[] => [
  '.TP',
  `${bold(pageOf(command))}(1)`,
  plain(command.description()),
];

function usage(command: Command): string {
  const values = command.registeredArguments.map((argument) => {
    const value = italic(argument.name()) + (argument.variadic ? '...' : '');
    return argument.required ? value : `[${value}]`;
  });
  return [bold(pathOf(command).join(' ')), `[${italic('options')}]`, ...values].join(' ');
}

/** The preformatted text of a command's help: the examples after its description, and the text at its end. */
function described(command: Command, heading: string): readonly string[] {
  const examples = command.createHelp().commandDescription(command).slice(command.description().length);
  const pieces = [`${examples}\n`];
  const write = (text: string): void => void pieces.push(text);
  // Commander's types do not declare that a command is an EventEmitter.
  (command as Command & Pick<EventEmitter, 'emit'>).emit('afterHelp', { error: false, command, write });
  const text = pieces.join('').trim();
  return text === '' ? [] : [heading, '.nf', plain(text).replaceAll(/\n{2,}/g, '\n.sp\n'), '.fi'];
}

function optionsOf(command: Command): readonly string[] {
  const help = command.createHelp();
  return help
    .visibleOptions(command)
    .flatMap((option) => ['.TP', flagsOf(option), plain(help.optionDescription(option))]);
}

const flagsOf = ({ flags }: Option): string =>
  flags
    .split(/(?<=,) | (?=[<[])/)
    .map((part) => (part.startsWith('-') ? bold(part) : italic(part.replace(/^<(.*)>$/, '$1'))))
    .join(' ');
