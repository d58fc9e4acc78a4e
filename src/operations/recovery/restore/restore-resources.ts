/** What a restore does for the resource kinds and the controller. */
import { KINDS } from '../../resources/kinds.ts';
import type { ClusterSetup } from '../../backup-store/cluster-setup.ts';
import type { KindRestore, RestoredCredentials, SavedCluster } from '../../declaration/resource-kind.ts';
import type { RestoreInputs } from './restore-inputs.ts';
import type { Workspace } from '../../../workspace/workspace.ts';
import { restoreController, controllerCredentials } from '../../controller/ensure-controller.ts';

export const savedClusterOf = ({ setup, destination, entry }: RestoreInputs): SavedCluster => ({
  setup,
  destination,
  takenAt: entry.manifest.takenAt,
});

/** The kinds that require more than their records. */
export function kindsToRestore(setup: ClusterSetup): (KindRestore & { readonly name: string })[] {
  return KINDS.flatMap(({ name, restore }) => (restore?.isRequired(setup) ? { name, ...restore } : []));
}

async function kindCredentials(ws: Workspace, inputs: RestoreInputs): Promise<RestoredCredentials> {
  const all: RestoredCredentials[] = [];
  for (const { credentials } of kindsToRestore(inputs.setup))
    if (credentials !== undefined) all.push(await credentials(ws, savedClusterOf(inputs)));
  return { secrets: all.flatMap(({ secrets }) => secrets), labels: all.flatMap(({ labels }) => labels) };
}

/** What the restore puts onto the managers, without values. */
export async function restoredCredentials(ws: Workspace, inputs: RestoreInputs): Promise<string[]> {
  const { controller } = inputs.setup;
  const own = controller === null ? [] : await controllerCredentials(ws, controller);
  return [...new Set([...own, ...(await kindCredentials(ws, inputs)).labels])];
}

/** Returns the managers that run the controller. */
export async function startController(ws: Workspace, inputs: RestoreInputs): Promise<readonly string[]> {
  const { controller } = inputs.setup;
  return controller === null ? [] : restoreController(ws, controller, (await kindCredentials(ws, inputs)).secrets);
}
