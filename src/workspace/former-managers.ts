/** Ends the access of managers that have left, and remembers those that could not delete their keys. */
import { hash } from 'node:crypto';
import { existsSync } from 'node:fs';

import { usesOwnServers } from '../machines/driver-traits.ts';
import { eachOf } from '../concurrency/fan-out.ts';
import { failureIn, isBeltError } from '../errors.ts';
import { type ClusterFiles, clusterPublicKey } from '../state/cluster.ts';
import type { ClusterState, MachineRecord } from '../state/state.ts';
import type { KnownManager } from '../swarm/client/agent-cache.ts';
import { revokeFormerControllers } from '../swarm/controller/revoke-former.ts';
import type { RecordClient } from '../swarm/records/cluster-record.ts';
import { type FormerManager, keysRecord } from '../swarm/records/keys.ts';
import { readRoots } from './cluster-credentials.ts';
import { withSwarm } from './swarm-session.ts';
import type { WorkspaceView } from './workspace.ts';
import { incarnationOf } from '../machines/identity.ts';

const FORMER_MAX = 100;
const HEALTH_MS = 2_000;

export const keyDigestOf = (text: string): string => hash('sha256', text.trim()).slice(0, 16);
/** The identity in the form that the record stores. */
const identityOf = (machine: MachineRecord): string =>
  incarnationOf(machine) === null ? machine.id : `${machine.id} ${machine.createdAt}`;

/** The digests of this directory's trusted CAs, the signing one first, and of its SSH key. */
export function keyIdsOf(files: ClusterFiles): { readonly cas: string[]; readonly ssh: string | null } {
  return {
    cas: readRoots(files).map(keyDigestOf),
    ssh: existsSync(files.sshPublicKey) ? keyDigestOf(clusterPublicKey(files)) : null,
  };
}

/** belt never destroys a host of the generic driver. */
export function diskExists(
  former: Pick<FormerManager, 'name' | 'driver' | 'machine'>,
  { machines }: ClusterState,
): boolean {
  const own = machines[former.name];
  return usesOwnServers(former.driver) || (own !== undefined && identityOf(own) === former.machine);
}

/** `before` and `machines` are the managers and machines at the start of an operation. */
export async function recordDepartures(
  ws: WorkspaceView,
  client: RecordClient,
  before: readonly KnownManager[],
  machines: readonly MachineRecord[],
): Promise<void> {
  const { managers } = await client.cluster('cluster.status', {});
  const gone = before.filter(({ id }) => !managers.some((manager) => manager.id === id)).map(({ name }) => name);
  if (gone.length === 0) return;
  await revokeFormerControllers(client, managers);
  const { files, state } = ws.cluster();
  const keys = { ca: keyIdsOf(files).cas[0] ?? '', hadController: state.hasController === true };
  const departures = machines
    .filter(({ name }) => gone.includes(name))
    .map((machine) => ({
      machine,
      former: { ...keys, name: machine.name, driver: machine.driver, machine: identityOf(machine) },
    }))
    .filter(({ former }) => diskExists(former, state));
  const reachable = new Set<MachineRecord>();
  await eachOf(departures, async ({ machine }) => (await isReachable(ws, machine)) && reachable.add(machine));

  // An entry from an earlier departure is outdated once the machine has deleted its keys.
  const cleared = new Set([...reachable].map(identityOf));
  if (cleared.size > 0)
    await keysRecord.update(client, (record) => ({
      ...record,
      former: record.former.filter((one) => !cleared.has(one.machine)),
    }));

  for (const { machine, former } of departures.filter((one) => !reachable.has(one.machine))) {
    await keysRecord.update(client, (record) => {
      const others = record.former.filter((one) => one.machine !== former.machine && diskExists(one, state));
      return { ...record, former: [...others, { ...former, ssh: record.ssh }].slice(-FORMER_MAX) };
    });
    const what = keys.hadController ? "the CA key, the SSH key and the controller's credentials" : 'the CA key';
    ws.tell('left_behind', `${machine.name} is unreachable, so its disk may still have ${what}. Run: belt doctor`);
  }
}

/** An agent that runs deletes its keys when its node stops being a manager. */
function isReachable(ws: WorkspaceView, machine: MachineRecord): Promise<boolean> {
  return withSwarm(ws, ws.cluster(), async (swarm) => {
    const isReleased = swarm.machine(machine.name) === undefined;
    swarm.meet([machine]);
    const answer = await swarm.former(machine.name, 'node.health', {}, { timeoutMs: HEALTH_MS }).catch(failureIn);
    // A released host no longer has an agent.
    return !isBeltError(answer) || (isReleased && answer.reason === 'ECONNREFUSED');
  });
}
