/** A digest of the settings that every node was last found to have. It spares a plan its logins while they are unchanged. */
import * as v from 'valibot';

import { ClusterRecord } from './cluster-record.ts';

interface ComparedSettings {
  readonly digest: string;
  /** When the newest of the compared nodes joined, ISO 8601. */
  readonly joinedAt?: string | undefined;
  /** Whether the comparison covered the loopback registries in daemon.json, which belt 0.9.0 did not write. */
  readonly hasLoopback?: boolean | undefined;
}

export const machineSettingsRecord: ClusterRecord<ComparedSettings> = new ClusterRecord<ComparedSettings>(
  'machine-settings',
  v.object({ digest: v.string(), joinedAt: v.optional(v.string()), hasLoopback: v.optional(v.boolean()) }),
  { empty: { digest: '' } },
);
