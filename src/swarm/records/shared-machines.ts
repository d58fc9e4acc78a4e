/** The machine records and pinned keys that all operators share. */
import { hash } from 'node:crypto';

import * as v from 'valibot';

import { nameProblem } from '../../range/names.ts';
import { HostKeyRecord, MachineRecord } from '../../state/state.ts';
import type { RecordClient } from './cluster-record.ts';
import { PagedRecord } from './paged-record.ts';
import type { MachineList, SharedMachine } from '../../planning/machines/shared-entries.ts';

/** Host keys become lines of a known_hosts file. */
const KEY_LINE = /^[\w@.-]+ [A-Za-z0-9+/=]+$/;

const Entry = v.object({
  machine: MachineRecord,
  hostKey: v.nullable(HostKeyRecord),
  agentKey: v.nullable(v.string()),
  removedAt: v.nullable(v.number()),
});

const recordOf = (list: MachineList): PagedRecord<SharedMachine> =>
  new PagedRecord<SharedMachine>(list, Entry, ({ machine }) => machine.name);

const isValid = ({ machine, hostKey }: SharedMachine): boolean =>
  nameProblem(machine.name) === null && (hostKey?.keys ?? []).every((key) => KEY_LINE.test(key));

/** Returns every entry, or none if the managers have no records. */
export async function readSharedMachines(
  swarm: RecordClient,
  list: MachineList = 'machines',
): Promise<SharedMachine[]> {
  return (await recordOf(list).read(swarm)).filter(isValid);
}

/**
 * Replaces the entries with the result of `merge`, unless the last writer had the same `known` entries. The caller must
 * hold the lease.
 */
export async function updateSharedMachines(
  swarm: RecordClient,
  known: readonly SharedMachine[],
  merge: (shared: readonly SharedMachine[], now: number) => readonly SharedMachine[],
  list: MachineList = 'machines',
): Promise<void> {
  await recordOf(list).update(swarm, merge, hash('sha256', JSON.stringify(known)).slice(0, 32));
}
