/** The checks of `belt driver test`. Each runs the same operation as the corresponding command. */
import * as v from 'valibot';

import { BeltError, type Outcome } from '../../errors.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import { parseTopology } from '../../planning/topology/parse.ts';
import { awaitStatus } from '../../provision/await-status.ts';
import { record } from '../../state/machine-records.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { bootstrapMachines } from '../machines/bootstrap-machines.ts';
import { createMachines } from '../orders/create-machines.ts';
import type { ResolvedRequest } from '../orders/create-request.ts';
import { powerMachines } from '../machines/power-machines.ts';
import { blockedFlows } from '../network/blocked-flows.ts';
import { checkFlows } from '../network/check-flows.ts';
import { formSwarm } from '../nodes/form-swarm.ts';
import { joinSwarm } from '../nodes/join-swarm.ts';
import { pollUntil } from '../../concurrency/poll.ts';
import { checkDisks } from './test-disks.ts';
import { awaitEngine } from './test-engine.ts';
import { isAgentReady } from '../../planning/nodes/liveness.ts';
import { requireQuotas } from '../orders/create-quota.ts';
import { loseAndRestore } from './test-restore.ts';
import { exchangePages } from './test-tasks.ts';
import { ApiNode } from '../../planning/docker/objects.ts';

export interface TestPlan extends ResolvedRequest {
  readonly regions: readonly string[];
  readonly hasEngines: boolean;
  readonly restores: boolean;
}

/** Returns what it found, or throws. The first machine of `asked` is the manager, and the second is the worker. */
export type Check = (ws: Workspace, asked: TestPlan) => Promise<string>;

const WAIT = { forMs: 180_000, everyMs: 500 } as const;

function requireAll(outcomes: readonly Outcome<unknown>[], done: string): void {
  const error = outcomeError(outcomes, done);
  if (error !== null) throw error;
}

async function awaitReady(ws: Workspace, count: number): Promise<string> {
  const check = async (): Promise<{ readonly engine: string }[]> => {
    const { nodes } = await withSwarm(ws, ws.cluster(), (swarm) => swarm.cluster('cluster.nodes', {}));
    return nodes.filter((row) => isAgentReady(row) && (row.engine !== 'docker' || row.dockerId));
  };
  const ready = await pollUntil(check, ({ length }) => length === count, WAIT, ws.signal);
  if (ready.length !== count)
    throw new BeltError('timeout', `Timed out waiting for the nodes: ${ready.length} of ${count} are ready`);
  return `${count} nodes ready, ${ready.every(({ engine }) => engine === 'docker') ? 'with' : 'without'} Docker Engine`;
}

const create: Check = async (ws, asked) => {
  await requireQuotas(ws, asked, asked.ask.machines);
  const { machines, failure } = await createMachines(ws, asked, { wait: false, rollback: false });
  if (failure !== null) throw failure;
  return `${machines.length} machines of size ${asked.size.type}`;
};

const list: Check = async (ws, { driver, names, timeoutMs }) => {
  const { tag, state } = ws.cluster();
  const known = Object.values(state.machines);
  const waiting = { driver, tag, names, known, wanted: 'active', timeoutMs, signal: ws.signal } as const;
  const outcomes = await ws.during('wait_active', 'waiting for machines to start', null, () => awaitStatus(waiting));
  requireAll(outcomes, 'listed as active');
  const listed = await driver.list(tag, ws.signal);
  const ids = new Set(known.map(({ id }) => id));
  if (listed.length !== ids.size || listed.some(({ id }) => !ids.has(id)))
    throw new BeltError(
      'driver',
      `The driver lists other machines than it created: ${listed.map(({ id }) => id).join(', ')}`,
    );
  await ws.change(({ store }) =>
    store.change((next) => {
      for (const machine of listed) record(next, machine);
    }),
  );
  return 'active, and found by their tags';
};

const bootstrap: Check = async (ws, { names }) => {
  const choice = { anew: false, restartEngine: false, acceptNewHostKey: false };
  requireAll(await bootstrapMachines(ws, names, choice), 'bootstrapped');
  return 'logged in over SSH and started the agents';
};

const swarm: Check = async (ws, { names }) => {
  const [manager = '', ...workers] = names;
  requireAll(await formSwarm(ws, { topology: parseTopology('1/1'), names: [manager] }), 'added as managers');
  requireAll(await joinSwarm(ws, { by: manager, names: workers, role: 'worker' }), 'joined');
  return awaitReady(ws, names.length);
};

const network: Check = async (ws) => {
  const report = await checkFlows(ws);
  const blocked = blockedFlows(report).map(({ probe: { from, to, port }, verdict }) => {
    return `${from} to ${to} on port ${port} (${verdict.closedBy})`;
  });
  if (report.silent.length > 0) throw new BeltError('unreachable', 'An agent did not answer the connectivity check');
  if (blocked.length > 0) throw new BeltError('failed', `Blocked connections: ${blocked.join(', ')}`);
  return `no blocked connections (${report.results.length} tested)`;
};

const tasks: Check = async (ws, { restores }) => {
  await exchangePages(ws, restores ? 'write' : 'none');
  return 'a task on each node fetched a page from the other over an overlay network';
};

/** The tasks have used the addresses that Docker has for the nodes. */
const mesh: Check = (ws, { regions }) =>
  withSwarm(ws, ws.cluster(), async (cluster) => {
    const { nodes } = await cluster.cluster('cluster.nodes', {});
    const listed = v.parse(v.array(ApiNode), await cluster.engine({ method: 'GET', path: '/nodes' }));
    for (const { name, dockerId, nodeAddress } of nodes) {
      const node = listed.find(({ ID }) => ID === dockerId);
      const used = node?.ManagerStatus?.Addr?.replace(/:\d+$/, '') ?? node?.Status.Addr;
      if (used !== nodeAddress)
        throw new BeltError('failed', `Docker on ${name} uses ${used} instead of its mesh address`, { machine: name });
    }
    return `the swarm and its tasks connect ${regions.join(' and ')} through WireGuard`;
  });

const restore: Check = async (ws, asked) => {
  await loseAndRestore(ws, asked);
  await awaitReady(ws, asked.names.length);
  if (!asked.hasEngines) return 'both machines were recreated from a backup';

  await exchangePages(ws, 'read');
  return 'both machines were recreated from a backup, and their tasks served the restored volumes';
};

const power: Check = async (ws, { names, hasEngines }) => {
  const workers = names.slice(1);
  const choice = { force: false, drain: false };
  requireAll(await powerMachines(ws, 'stop', workers, choice), 'stopped');
  requireAll(await powerMachines(ws, 'start', workers, choice), 'started');

  await awaitReady(ws, names.length);
  if (hasEngines)
    await withSwarm(ws, ws.cluster(), async (cluster) => {
      for (const name of workers)
        await ws.during('check', `waiting for Docker on ${name}`, null, () =>
          awaitEngine(cluster, name, WAIT, ws.signal),
        );
    });
  return 'the worker rejoined after a stop and a start';
};

/** In the order in which they run. */
export const CHECKS = {
  create,
  list,
  bootstrap,
  swarm,
  network,
  tasks,
  mesh,
  power,
  restore,
  disks: checkDisks,
} as const;
