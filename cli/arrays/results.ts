/** `array results`: streams one line per item, a page at a time. */
import { once } from 'node:events';
import type { ArrayResult, ArrayResultPage } from '../../client/index.ts';
import { elementSources, memberSource } from '../../node/base/lib/json-source.ts';
import { printableJson } from '../../protocols/schema/text.ts';
import type { ApiFlags } from '../api-command.ts';
import { CliError, EXIT } from '../exit-codes.ts';
import { Session } from './session.ts';
import { findArray } from './status.ts';

interface ResultFlags extends ApiFlags {
  readonly state?: ArrayResult['state'];
  readonly values?: true;
}

export async function printResults(wanted: string, flags: ResultFlags): Promise<void> {
  const session = new Session(flags);
  const { array_id } = await findArray(session, wanted, 'read');
  const gaps = new Map<string, number>();
  for (let offset: number | null = 0; offset !== null;) {
    const query = { offset, limit: 1000, state: flags.state };
    const text: string = await session.ask((client) =>
      client.text('/arrays/{array_id}/results', { path: { array_id }, query }),
    );
    const page: ArrayResultPage = JSON.parse(text);
    for (const result of page.results) {
      const gap = gapOf(result, flags);
      if (gap !== null) gaps.set(gap, (gaps.get(gap) ?? 0) + 1);
    }
    // The text is passed on unparsed, so that large integers keep their digits.
    const lines = elementSources(memberSource(text, 'results') ?? '[]').map((result) => {
      const json = flags.values ? (memberSource(result, 'value') ?? 'null') : result;
      return `${printableJson(json.replace(/[\r\n]/g, ' '))}\n`;
    });
    if (!process.stdout.write(lines.join(''))) await once(process.stdout, 'drain');
    offset = page.next;
  }
  if (gaps.size === 0) return;
  const counts = [...gaps].map(([gap, count]) => `${count} ${gap}`).join(', ');
  throw new CliError(EXIT.FAILED, `the results of array ${array_id} are incomplete: ${counts}`);
}

/** Returns why an item's output line lacks the requested result, or null if the line is complete. */
function gapOf(result: ArrayResult, { state = 'succeeded', values }: ResultFlags): string | null {
  if (result.state !== state) return result.state.replace('_', ' ');
  if (result.expired) return 'expired';
  if (values) return 'value' in result ? null : 'without a return value (omit --values to get the output)';
  return result.stdout_truncated ? 'with truncated output' : null;
}
