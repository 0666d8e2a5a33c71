/** Finds the commands behind the figures of the benchmarks page. Pure. */

/** The words that stand for public data, which is not part of the repository, and the options that name the files. */
const INPUTS: Readonly<Record<string, string>> = { TRACE: 'trace', CURVES: 'curves' };

export interface Measurement {
  /** As the page gives it. */
  readonly command: string;
  /** A file name that follows from the command. */
  readonly name: string;
}

export function measurementsOf(page: string): Measurement[] {
  const commands = [...page.matchAll(/`(npm (?:run \w+|test) -- [^`]+)`/g)].map(
    (match) => match[1] as string,
  );
  return [...new Set(commands)].map((command) => ({
    command,
    name: command.replace(/^npm (run )?/, '').replace(/[^\w.]+/g, '-'),
  }));
}

/** Returns npm's arguments. Throws if the command needs a file that `files` lacks. */
export function argumentsOf(command: string, files: Readonly<Record<string, string | undefined>>): string[] {
  const [, ...words] = command.split(' ');
  return words.map((word) => {
    const option = INPUTS[word];
    if (option === undefined) return word;
    const file = files[option];
    if (file === undefined) throw new Error(`"${command}" needs --${option} FILE`);
    return file;
  });
}
