/**
 * Computes a digest of all placements in a short simulated day. The curves are synthetic, so changes to the data set
 * do not affect the digest.
 */
import { createHash } from 'node:crypto';
import { type DayOptions, simulateDay } from './day.ts';
import { WAYS } from './machine.ts';

const curves = {
  geometry: { ways: WAYS, wayBytes: 1 << 20 },
  curves: [1, 2, 3, 5, 8, 13].map((knee) => ({
    name: `knee-${knee}`,
    inputSize: 1,
    points: Array.from({ length: WAYS }, (_, at) => ({
      ways: at + 1,
      seconds: 1 + 0.2 * Math.max(0, knee - at - 1),
    })),
  })),
};

export async function digestPlacements(options: DayOptions): Promise<string> {
  const lines: string[] = [];
  await simulateDay(options, {
    curves,
    onFinished: ({ spec, assignment: at }) =>
      lines.push([spec.id, at?.node, at?.domain, at?.ways, at?.atMs].join(' ')),
  });
  return `${lines.length} runs ${createHash('sha256').update(lines.join('\n')).digest('hex').slice(0, 16)}`;
}
