/** Ends the operator access of controllers whose node is no longer a manager. */
import type { RecordClient } from '../records/cluster-record.ts';
import { installationRecord, readInstallation } from './record.ts';

export const controllerName = (machine: string): string => `controller.${machine}`.slice(0, 64);

/** Call it before a new manager gets the controller, because that manager may have a former one's name. */
export async function revokeFormerControllers(
  swarm: RecordClient,
  voters: readonly { readonly id: string }[],
): Promise<void> {
  const listed = Object.entries((await readInstallation(swarm))?.managers ?? {});
  const former = listed.filter(([, id]) => !voters.some((voter) => voter.id === id));
  if (former.length === 0 || voters.length === 0) return;
  const { certificates } = await swarm.cluster('certs.list', {});
  for (const name of former.map(([machine]) => controllerName(machine)))
    if (certificates.some((one) => one.role === 'operator' && one.name === name))
      await swarm.cluster('certs.revoke', { which: `operator:${name}` });
  const managers = Object.fromEntries(listed.filter((entry) => !former.includes(entry)));
  await installationRecord.update(swarm, (installation) => installation && { ...installation, managers });
}
