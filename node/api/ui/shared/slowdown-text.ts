/** Describes a run's slowdown estimate, for the CLI and the dashboard. Pure. */

import type { RunDetail } from '../../../../client/index.ts';
import { formatSeconds } from '../../../base/lib/format.ts';

export function describeSlowdownEstimate(receipt: NonNullable<RunDetail['receipt']>): {
  readonly alone: string;
  readonly cost: string;
} {
  const { alone_seconds: alone, sharing_cost_seconds: cost, basis } = receipt;
  const [least, most] = [receipt.alone_least_seconds, receipt.alone_most_seconds].map((each) =>
    formatSeconds(each),
  );
  const lost =
    cost > 0
      ? `about ${formatSeconds(cost)} of its ${formatSeconds(alone + cost)} for lack of cache`
      : 'none';
  const band = least === most ? '' : ` (${least} to ${most})`;
  return { alone: `${formatSeconds(alone)}${band} with the whole cache`, cost: `${lost}: ${basis}` };
}
