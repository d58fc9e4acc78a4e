/** A digest of the settings that every node was last found to have. It spares a plan its logins while they are unchanged. */
import * as v from 'valibot';

import { ClusterRecord } from './cluster-record.ts';

interface ComparedSettings {
  readonly digest: string;
  /** When the newest of the compared nodes joined, ISO 8601. */
  readonly joinedAt?: string | undefined;
}

export const machineSettingsRecord: ClusterRecord<ComparedSettings> = new ClusterRecord<ComparedSettings>(
  'machine-settings',
  v.object({ digest: v.string(), joinedAt: v.optional(v.string()) }),
  { empty: { digest: '' } },
);
