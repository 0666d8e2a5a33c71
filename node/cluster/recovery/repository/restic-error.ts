/** Reads the cause of a failure, and the repair for it, from what restic has printed. Pure. */
import { messageOf } from '../../../../protocols/schema/outcome.ts';
import { printable, shortened } from '../../../../protocols/schema/text.ts';
import { shellQuoted } from '../../../base/lib/shell-quote.ts';

const MAX_COMPLAINT_LENGTH = 500;
/** With these, the first line has the details. */
const SUMMARY = /contains errors|returned errors/;
const BAD_FILE =
  /invalid data returned|ciphertext verification failed|is damaged|Fatal: Unmarshal|contains errors/;
/** Neither command loses data. `rebuild-index` works in every version, although later ones prefer `repair index`. */
const REPAIRS = [
  {
    sign: /<index\/\w+>\)?: invalid data|error loading index|not found in (?:the )?(?:index|repository)/,
    what: "the repository's index is damaged",
    words: 'rebuild-index',
  },
  { sign: /invalid lock file/, what: 'a lock of the repository is damaged', words: 'unlock --remove-all' },
];

export class ResticError extends Error {
  override readonly name = 'ResticError';
  /** Null unless a file of the repository is damaged. If it is repairable, the message has the command. */
  readonly damage: 'repairable' | 'lasting' | null;

  constructor(message: string, damage: ResticError['damage'] = null) {
    super(message);
    this.damage = damage;
  }
}

/** The cause is in the line that begins with "Fatal", or else in the first. Stack traces follow it. */
export function causeIn(complaint: string): string {
  const lines = complaint.split('\n').filter((line) => line.trim() !== '');
  const [first = 'it ended without a message'] = lines;
  const line = lines.find((each) => each.includes('Fatal: ')) ?? first;
  const details = line !== first && SUMMARY.test(line) ? `: ${first}` : '';
  return printable(shortened(`${line.replace(/^.*?Fatal: /, '')}${details}`, MAX_COMPLAINT_LENGTH));
}

export function failureOf(complaint: string, address: string): ResticError {
  const cause = `restic: ${causeIn(complaint)}`;
  const repair = REPAIRS.find(({ sign }) => sign.test(complaint));
  if (repair === undefined) return new ResticError(cause, BAD_FILE.test(complaint) ? 'lasting' : null);
  const command = `restic -r ${shellQuoted(address)} ${repair.words}`;
  return new ResticError(`${repair.what} (${cause}): repair it with "${command}"`, 'repairable');
}

export const damageOf = (error: unknown): ResticError['damage'] =>
  error instanceof ResticError ? error.damage : null;

/** Returns an error's message, with `remedy` if it is about damage that restic cannot repair. */
export const withRemedy = (error: unknown, remedy: string): string =>
  damageOf(error) === 'lasting'
    ? `the repository is damaged (${messageOf(error)}): ${remedy}`
    : messageOf(error);
