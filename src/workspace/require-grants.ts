/**
 * Wraps everything through which belt deletes something in a cloud. A workspace hands out only these wrappers, so no
 * command can destroy a machine, disk or snapshot without a grant, or in a protected cluster.
 */
import { type Machine, machineKey } from '../machines/machine.ts';
import {
  deleteSnapshot,
  destroyDisk,
  destroyMachine,
  type IrreversibleAct,
  type Grants,
} from '../planning/steps/grants.ts';
import type { Disks } from '../provision/disks.ts';
import type { Driver } from '../provision/driver.ts';
import type { Snapshots } from '../provision/snapshots.ts';
import { listSome } from '../planning/volumes/messages.ts';
import type { ClusterState } from '../state/state.ts';
import { type Configured, refuseIfProtected } from './protected-setting.ts';

/** The part of a workspace that the wrappers require. */
interface Granting extends Configured {
  readonly grants: Grants;
  cluster(): { readonly state: Readonly<ClusterState> };
}

/** Throws `protected` unless every act is granted, and the cluster's protection allows it. */
async function requireGrants(ws: Granting, acts: readonly IrreversibleAct[]): Promise<void> {
  ws.grants.require(acts);

  const names = acts.filter((act) => ws.grants.isProtectable(act)).map(({ name }) => name);
  if (names.length > 0) await refuseIfProtected(ws, `${listSome(names)} ${names.length === 1 ? 'is' : 'are'}`);
}

/** A driver only gets IDs. The records supply the names, and tell apart the machines that have had one ID. */
function actsOn(ws: Granting, driver: string, ids: readonly string[]): IrreversibleAct[] {
  const recorded = new Map<string, Machine>();
  for (const machine of Object.values(ws.cluster().state.machines)) recorded.set(machineKey(machine), machine);

  return ids.map((id) => {
    const unrecorded = { name: id, driver, id, createdAt: null, tags: {} };
    return destroyMachine(recorded.get(machineKey(unrecorded)) ?? unrecorded);
  });
}

export function guardDriver(ws: Granting, driver: Driver): Driver {
  return {
    ...driver,
    async *create(order, signal) {
      for await (const created of driver.create(order, signal)) {
        // A driver that cannot destroy machines creates none either. It claims the user's hosts.
        if (driver.abilities.destroys && !('failed' in created)) ws.grants.add([destroyMachine(created)], 'own');
        yield created;
      }
    },
    async destroy(ids, signal) {
      if (driver.abilities.destroys) await requireGrants(ws, actsOn(ws, driver.name, ids));
      return driver.destroy(ids, signal);
    },
  };
}

/** Replaces one method. The others stay bound to `target`, which may be a class instance with private fields. */
function overriding<Target extends object>(target: Target, methods: Partial<Target>): Target {
  return new Proxy(target, {
    get(_target, key) {
      const member: unknown = Reflect.get(methods, key) ?? Reflect.get(target, key);
      return typeof member === 'function' ? member.bind(target) : member;
    },
  });
}

export function guardDisks(ws: Granting, driver: string, disks: Disks): Disks {
  return overriding(disks, {
    async remove(cluster, disk, signal) {
      await requireGrants(ws, [destroyDisk({ driver, id: disk.id })]);
      return disks.remove(cluster, disk, signal);
    },
  });
}

export function guardSnapshots(ws: Granting, snapshots: Snapshots): Snapshots {
  return overriding(snapshots, {
    async remove(cluster, removed, signal) {
      await requireGrants(ws, removed.map(deleteSnapshot));
      return snapshots.remove(cluster, removed, signal);
    },
  });
}
