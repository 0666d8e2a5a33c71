/** The requests and responses of the routes for volumes. */
import Type, { type Static } from 'typebox';
import { nullable, oneOf, whole } from '../../../../protocols/schema/fields.ts';
import { VolumeBytes, VolumeName } from '../../../../protocols/schema/volume.ts';
import { VOLUME_STATUSES } from '../../../master/volumes/condition.ts';
import type { VolumeView } from '../../../master/volumes/volume-service.ts';

const text = (description: string) => Type.String({ description });

export const VolumeParams = Type.Object({ name: VolumeName });

export const ImportQuery = Type.Object({
  node: Type.Optional(
    Type.String({
      maxLength: 255,
      description: 'Name or id of the node. Default: the current one if it is up and not drained.',
    }),
  ),
  size_bytes: Type.Optional({
    ...VolumeBytes,
    description: 'The size limit. Default: unchanged, or 1 GiB.',
  }),
  force: Type.Optional(Type.Boolean({ description: 'Replace all files of an existing volume.' })),
});

const EXAMPLE = {
  id: 'afd08828a41c8ab4df304ea29fb619c9',
  name: 'shop-data',
  tenant: 'default',
  function_name: 'shop',
  node_id: '12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN',
  node_name: 'n1',
  status: 'ready',
  problem: null,
  size_bytes: 2 ** 30,
  used_bytes: 4_194_304,
  enforcement: 'file-system',
};

export const VolumeAnswer = Type.Object(
  {
    id: text("The name of its directory in the node's `volumes/`. An import changes it."),
    name: VolumeName,
    tenant: text('The tenant that owns it.'),
    function_name: nullable(text('The function that mounts it.')),
    node_id: text('The node that has its files.'),
    node_name: text('The name of that node.'),
    status: oneOf(VOLUME_STATUSES, {
      description: 'Its function runs only while this is ready or full.',
    }),
    problem: nullable(text('What is wrong with it, and the remedy.')),
    size_bytes: VolumeBytes,
    used_bytes: nullable(whole({ description: 'The space that its files take.' })),
    enforcement: nullable(oneOf(['file-system', 'polling'], { description: 'How its size is enforced.' })),
  },
  { title: 'Volume', description: 'A volume.', examples: [EXAMPLE] },
);

export const VolumeList = Type.Object(
  { volumes: Type.Array(VolumeAnswer, { description: 'Oldest first.' }) },
  { title: 'VolumeList', description: 'The volumes.', examples: [{ volumes: [EXAMPLE] }] },
);

export const presentVolume = ({
  volume,
  functionName,
  status,
  usage,
  warning,
}: VolumeView): Static<typeof VolumeAnswer> => ({
  id: volume.id,
  name: volume.name,
  tenant: volume.tenant,
  function_name: functionName,
  node_id: volume.node,
  node_name: volume.nodeName,
  status,
  problem: warning,
  size_bytes: volume.sizeBytes,
  used_bytes: usage?.usedBytes ?? null,
  enforcement: usage ? (usage.isExact ? 'file-system' : 'polling') : null,
});
