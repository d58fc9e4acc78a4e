/** Old prepared images, and builders that a killed command left behind. */
import { type CheckResult, warning, type Problem } from '../../planning/problems/problem.ts';
import { imageAgeDays, IMAGE_DAYS_MAX } from '../../provision/prepared-images.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import type { Machine } from '../../machines/machine.ts';
import { BUILDER_TAG, buildersAmong, isAbandoned } from './builders.ts';
import { folderId } from '../../workspace/with-lease.ts';
import { lockBuilds } from './build-image.ts';
import { failureIn, cmd } from '../../errors.ts';
import { driversInPlay } from '../../provision/fleet.ts';
import { listPreparedImages } from '../orders/prepared-source.ts';

/** Also true if the lock cannot be tested, as in a read-only folder. */
function mayBeBuilding(ws: WorkspaceView): boolean {
  try {
    using _lock = lockBuilds(ws);
    return false;
  } catch {
    return true;
  }
}

/** Only its age shows that another folder's builder is unused. For this folder's own, the build lock does. */
function leftoverBuilders(ws: WorkspaceView): Machine[] {
  return buildersAmong(ws, Object.values(ws.cluster().state.machines)).filter(
    (machine) => isAbandoned(ws, machine) || (machine.tags[BUILDER_TAG] === folderId(ws) && !mayBeBuilding(ws)),
  );
}

export async function preparedImageProblems(ws: WorkspaceView): Promise<CheckResult> {
  const problems: Problem[] = leftoverBuilders(ws).map(({ name }) =>
    warning(`prepared-image/${name}`, `${name} was left behind by an interrupted image build`, cmd`belt rm ${name}`),
  );
  const unknown: string[] = [];

  for (const driver of driversInPlay(ws.cluster().state)) {
    const images = await listPreparedImages(ws, driver).catch((error: unknown) => failureIn(error) && null);
    if (images === null) unknown.push(`prepared-image/${driver}`);

    for (const image of images ?? []) {
      const days = imageAgeDays(image, ws.ports.now());
      if (days < IMAGE_DAYS_MAX) continue;
      const message = `Prepared image ${image.name} is ${days} days old, so its machines start without recent updates`;
      problems.push(
        warning(
          `prepared-image/${driver}/${image.name}`,
          message,
          image.isManaged ? cmd`belt apply` : cmd`belt snapshot rm ${image.name}`,
        ),
      );
    }
  }
  return { problems, unknown };
}
