/** Why the scheduler chose a node, as reason codes. Text is rendered when the record is read. */
import Type from 'typebox';
import { listOf, name, type Value, whole } from './fields.ts';

/** Every assignment stores its explanation, and producing one must not scan the cluster. */
export const MAX_EXPLAINED_NODES = 6;

/** An open set, so that a newer master may write codes that this node does not know. */
const ReasonCode = name(64);
/** A name rather than an id: it is shorter, and the record outlives the member. */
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
