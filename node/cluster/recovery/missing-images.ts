/** Finds the versions whose image a backup does not contain. Pure. */
import { isStored, layerBlobs } from '../../../protocols/schema/oci-image.ts';
import type { Task } from '../../../protocols/schema/task.ts';
import { DEFAULT_TENANT, tenantOf } from '../../../protocols/schema/tenant.ts';
import { numbered } from '../state/task-versions.ts';

type Files = Pick<ReadonlySet<string>, 'has'>;

export interface MissingImages {
  /** Versions that cannot start without their registry, as NAME@VERSION. */
  readonly withoutImage: readonly string[];
  /** Versions that need their registry only on some architectures, such as `web@1 (arm64)`. */
  readonly withoutVariant: readonly string[];
}

/** The architectures whose layers are not all in `files`. An archive has none, because it is the task's file. */
function lackedArchitectures({ deployment }: Task, files: Files): readonly string[] {
  const image = deployment?.image;
  if (image?.source === undefined) return [];
  return image.variants
    .filter((each) => !isStored(image, each) || layerBlobs(each).some(({ sha256 }) => !files.has(sha256)))
    .map(({ architecture }) => architecture);
}

export const lacksImage = (task: Task, files: Files): boolean =>
  lackedArchitectures(task, files).length === task.deployment?.image?.variants.length;

export function missingImages(tasks: readonly Task[], files: Files): MissingImages {
  const withoutImage: string[] = [];
  const withoutVariant: string[] = [];
  for (const task of numbered(tasks.filter(({ staged }) => !staged))) {
    const tenant = tenantOf(task);
    const label = `${task.name}@${task.version}${tenant === DEFAULT_TENANT ? '' : ` of ${tenant}`}`;
    const lacked = lackedArchitectures(task, files);
    if (lacksImage(task, files)) withoutImage.push(label);
    else if (lacked.length > 0) withoutVariant.push(`${label} (${lacked.join(' and ')})`);
  }
  return { withoutImage, withoutVariant };
}
