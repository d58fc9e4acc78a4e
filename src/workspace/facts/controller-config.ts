/** Copies changed facts into the controller's configuration. */
import { classOfKey } from '../../config/classes.ts';
import type { Facts } from '../../planning/facts/fact.ts';
import { installationRecord } from '../../swarm/controller/record.ts';
import type { RecordClient } from '../../swarm/records/cluster-record.ts';

/** Does nothing if the cluster has no controller. Rejects with `refused` after a concurrent change. */
export async function updateControllerConfig(client: RecordClient, changed: Facts): Promise<void> {
  // An inherited value may be older than the one that the controller has.
  const settings = Object.entries(changed).filter(
    ([key, { isInherited }]) => classOfKey(key) === 'fact' && !isInherited,
  );
  if (settings.length === 0) return;

  const { withSettings } = await import('../../config/portable-config.ts');
  await installationRecord.update(
    client,
    (installed) => installed && { ...installed, config: withSettings(installed.config, Object.fromEntries(settings)) },
  );
}
