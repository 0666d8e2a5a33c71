/** Lays out the help of a command with many options: examples first, and then the options under headings. */
import type { Command, Option } from 'commander';

/** The long flags under each heading, in the order of the help and separated by white space. */
export type OptionGroups = Readonly<Record<string, string>>;

/** Call this after adding all options. An option that no group names comes last, under "Options". */
export function withLongHelp(command: Command, examples: string, groups: OptionGroups): Command {
  const listed = Object.entries(groups).flatMap(([heading, flags]) =>
    flags.split(/\s+/).map((flag) => ({ heading, flag })),
  );
  const rankOf = ({ long }: Option): number => {
    const index = listed.findIndex(({ flag }) => flag === long);
    return index === -1 ? listed.length : index;
  };
  for (const option of command.options) option.helpGroup(`${listed[rankOf(option)]?.heading ?? 'Options'}:`);
  // Commander prints options, and their headings, in the order of this array.
  (command.options as Option[]).sort((a, b) => rankOf(a) - rankOf(b));
  return command.configureHelp({
    ...command.configureHelp(),
    commandDescription: () => `${command.description()}\n${examples}`,
  });
}
