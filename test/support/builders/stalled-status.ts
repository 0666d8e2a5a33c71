import type { ReceivedStatus } from '../../../node/cluster/membership/node-status-cache.ts';
import { noticeOf } from './entities.ts';

export const stalledStatusOf = (node: string): ReceivedStatus => ({
  notice: noticeOf(node),
  receivedAtMs: 0,
  aheadMs: null,
  isStalled: true,
});
