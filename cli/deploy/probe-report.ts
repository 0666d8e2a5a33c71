/** The last lines of a deploy: what its server made of `GET /`, and the other candidates as commands to copy. */
import type { Deployment } from '../../client/index.ts';
import { shellLine } from '../../node/base/lib/shell-quote.ts';
import type { Environment } from '../../node/daemon/config/config.ts';
import { describeCandidates, type OfferedCandidate } from '../../protocols/schema/candidates.ts';
import { CliError } from '../exit-codes.ts';
import { noteCommands, noteLines, type OfferedCommand } from '../output.ts';
import { isNormalForApi } from '../released-texts.ts';
import { hasBuilder } from './image-builder.ts';

const CREDENTIAL = /secret|pass|token|key|credential|:\/\/[^/@]*:[^/@]*@/i;
/** The flags that select what to start. Each takes a value. */
const STARTS = [
  '--serve',
  '--handler',
  '--entry',
  '--static',
  '--static-fallback',
  '--fetch',
  '--dockerfile',
];

/**
 * The values of secrets are in files, and never in a command. But the shell may have expanded a credential into
 * `--env`, so that is written as its variable again.
 */
function typed(word: string, environment: Environment): string {
  const [, assignment, value] = /^((?:--env=)?\w+=)(.+)$/s.exec(word) ?? [];
  if (assignment === undefined || !CREDENTIAL.test(word)) return shellLine([word]);
  const holders = Object.keys(environment).filter(
    (name) => environment[name] === value && /^\w+$/.test(name),
  );
  const holder =
    holders.find((name) => assignment.endsWith(`${name}=`)) ??
    holders.find((name) => CREDENTIAL.test(`${name}=${value}`));
  return holder === undefined ? shellLine([word]) : `${assignment}"$${holder}"`;
}

/** Drops those of the user's options that a candidate's flags replace, each with its value. */
function withoutReplaced(options: readonly string[], flags: string): string[] {
  const own: readonly string[] = flags.replace(/'[^']*'/g, '').match(/(?<!\S)--[a-z-]+/g) ?? [];
  // A port alone corrects the user's command, and --dockerfile is refused beside a build.
  const replaced = [
    ...own.filter((flag) => flag !== '--env'),
    ...(own.includes('--static') ? ['--port', ...(own.includes('--fetch') ? [] : ['--health-path'])] : []),
    ...(own.some((flag) => STARTS.includes(flag)) ? STARTS : []),
    ...(own.includes('--dockerfile') ? ['--build'] : []),
  ];
  const kept: string[] = [];
  for (let at = 0; at < options.length; at++) {
    const word = options[at] ?? '';
    if (replaced.includes(word)) at++;
    else if (!replaced.includes(word.split('=', 1)[0] ?? '')) kept.push(word);
  }
  return kept;
}

export const isOfSource = ({ flags }: OfferedCandidate): boolean => !flags.startsWith('--dockerfile ');

/** Returns the user's command for each candidate that this machine can deploy. */
export function commandsFor(
  candidates: readonly OfferedCandidate[],
  words: readonly string[] = process.argv.slice(2),
  environment: Environment = process.env,
): OfferedCommand[] {
  const end = words.includes('--') ? words.indexOf('--') : words.length;
  const line = (some: readonly string[]): string[] => some.map((word) => typed(word, environment));
  const usable = candidates.filter((each) => isOfSource(each) || hasBuilder(environment.PATH));
  return usable.map((each) => {
    const options = withoutReplaced(words.slice(0, end), each.flags);
    // The master leaves out the variables that the user has set, but it does not know the secret ones.
    const flags = each.flags.replace(/ --env '(\w+)=[^']*'/g, (flag, name: string) =>
      options.some((word) => word.replace(/^--secret-env=/, '').startsWith(`${name}=`)) ? '' : flag,
    );
    return {
      ...each,
      command: ['fsched', ...line(options), flags, ...line(words.slice(end))].join(' '),
    };
  });
}

/** Adds the commands to a result. */
export const withCommands = (deployed: Deployment) =>
  deployed.probe
    ? { ...deployed, probe: { ...deployed.probe, candidates: commandsFor(deployed.probe.candidates) } }
    : deployed;

/** Replaces the flags at the end of a failure's message with commands. */
export function offerCommands(error: unknown): unknown {
  if (!(error instanceof CliError) || error.candidates.length === 0) return error;
  error.message = withoutFlags(error.message, error.candidates);
  error.commands = commandsFor(error.candidates);
  return error;
}

export const withoutFlags = (message: string, candidates: readonly OfferedCandidate[]): string =>
  message.replace(describeCandidates(candidates), '');

export function noteProbe({ probe }: Pick<Deployment, 'probe'>): void {
  if (!probe?.warning) return;
  const report = withoutFlags(probe.warning, probe.candidates);
  const isNormal = probe.answered && isNormalForApi(report);
  if (!isNormal) noteLines(`warning: ${report}`);
  noteCommands(commandsFor(probe.candidates), isNormal ? `${report}; ` : '');
}
