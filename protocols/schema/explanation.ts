/** Why the scheduler chose a node, as reason codes. Text is rendered when the record is read. */
import Type from 'typebox';
import { listOf, name, type Value, whole } from './fields.ts';

/**
 * The most nodes that an explanation lists. Every assignment stores an explanation, and producing an explanation must
 * not scan the whole cluster.
 */
export const MAX_EXPLAINED_NODES = 6;

/** Any string is accepted, so that a newer master may write codes that this node does not know. */
const ReasonCode = name(64);
/**
 * Explanations use node names and not ids, because a name is shorter and stays meaningful after the member is removed.
 */
const NodeName = Type.String({ maxLength: 1024 });

export const Explanation = Type.Object({
  node: NodeName,
  code: ReasonCode,
  others: listOf(
    Type.Object({ code: ReasonCode, nodes: listOf(NodeName, MAX_EXPLAINED_NODES) }),
    MAX_EXPLAINED_NODES,
  ),
  /** The number of nodes that are not listed. */
  omitted: whole(),
});
export type Explanation = Value<typeof Explanation>;
