/** Every option of a node, in the order of the help text. The configuration loader and the CLI both read this list. */

import { CLUSTER_OPTIONS } from './options/cluster.ts';
import { EXECUTION_OPTIONS } from './options/execution.ts';
import { NETWORK_OPTIONS } from './options/network.ts';
import { OPERATION_OPTIONS } from './options/operation.ts';
import type { NodeOption } from './options/option.ts';

export type { NodeOption };

export const NODE_OPTIONS: readonly NodeOption[] = [
  ...NETWORK_OPTIONS,
  ...CLUSTER_OPTIONS,
  ...EXECUTION_OPTIONS,
  ...OPERATION_OPTIONS,
];
