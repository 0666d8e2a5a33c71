/** Reads a `.env` file of secrets. It refuses what dotenv would skip or cut short, and what tools read differently. Pure. */
import { parse } from 'dotenv';
import { fail, type Outcome, succeed } from '../protocols/schema/outcome.ts';

/** An assignment, whose value may span lines if it is quoted, or else one line. */
const ENTRY = /[ \t]*(?:export +)?([\w.-]+)[ \t]*=[ \t]*("(?:\\.|[^"\\])*"|'[^']*'|`[^`]*`|.*)(.*)|.+/g;

export function parseEnvFile(content: string): Outcome<Record<string, string>, string> {
  const text = content.replace(/\r\n?/g, '\n');
  for (const { 0: entry, 1: name, 2: value = '', 3: rest = '', index } of text.matchAll(ENTRY)) {
    if (/^\s*(#|$)/.test(entry)) continue;
    if (name === undefined) return fail(`line ${text.slice(0, index).split('\n').length} is not NAME=VALUE`);
    if (/^["'`]/.test(value) && (value.length < 2 || value.at(-1) !== value[0] || !/^\s*(#|$)/.test(rest)))
      return fail(`the quotes around the value of ${name} do not match`);
    if (/^(?!["'`])(?:[^#]*[^\s#]#|#\S)/.test(value))
      return fail(`the value of ${name} has a #, which may start a comment: put the value in quotes`);
    if (!value.startsWith("'") && value.includes('${'))
      return fail(
        `the value of ${name} has \${...}, which is not expanded: write it out, or use single quotes`,
      );
  }
  const variables = parse(text);
  return Object.keys(variables).length === 0 ? fail('it has no NAME=VALUE lines') : succeed(variables);
}
