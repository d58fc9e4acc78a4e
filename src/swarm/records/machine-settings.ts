/** A digest of the settings that every node was last found to have. It spares a plan its logins while they are unchanged. */
import * as v from 'valibot';

import { ClusterRecord } from './cluster-record.ts';

export const machineSettingsRecord: ClusterRecord<{ readonly digest: string }> = new ClusterRecord(
  'machine-settings',
  v.object({ digest: v.string() }),
  { empty: { digest: '' } },
);
