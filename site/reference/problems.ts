/** Lists the codes of problems. */
import { formatSeconds } from '../../node/base/lib/format.ts';
import { HOLD_MS, PROBLEMS, type ProblemKind } from '../../protocols/schema/problem-codes.ts';
import { code, tableOf } from '../markdown.ts';

const LEVELS = { application: 'Applications', cluster: 'The cluster', node: 'A node', remark: 'Remarks' };

export function problemsPart(): string {
  const kinds = Object.entries<ProblemKind>(PROBLEMS);
  const sectionOf = ([level, title]: [string, string]): string => {
    const rows = kinds
      .filter(([, kind]) => kind.level === level)
      .map(([name, { summary, holdMs = HOLD_MS }]) => [
        code(name),
        summary,
        level === 'remark' ? 'never' : formatSeconds(holdMs / 1000),
      ]);
    return `### ${title}\n\n${tableOf(['Code', 'Meaning', 'Reported after'], rows)}`;
  };
  return Object.entries(LEVELS).map(sectionOf).join('\n\n');
}
