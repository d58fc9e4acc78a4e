/** Connects to the agents of the machines that the folder has recorded. */
import { existsSync } from 'node:fs';

import { BeltError, cmd } from '../errors.ts';
import type { ClusterFiles } from '../state/cluster.ts';
import { readCurrent } from '../state/home.ts';
import type { ClusterState } from '../state/state.ts';
import type { Settings } from '../config/settings.ts';
import { agentCacheIn } from '../swarm/client/agent-cache.ts';
import { Swarm } from '../swarm/client/swarm.ts';
import { type Routes, routesOf } from './access/routes.ts';
import { readCredentials } from './cluster-credentials.ts';
import type { ClusterView, WorkspaceView } from './workspace.ts';
import { networkSettings } from './network/network-settings.ts';
import { noCluster } from './no-cluster.ts';
import { findVacated } from './inventory/clouds.ts';

/** As `withSwarm()`, but never refreshes the inventory. */
export async function withRecordedSwarm<T>(
  ctx: WorkspaceView,
  cluster: ClusterView,
  met: readonly string[],
  act: (swarm: Swarm) => Promise<T>,
): Promise<T> {
  if (!cluster.exists) throw noCluster(cluster);
  const settings = await ctx.settings();
  const routes = await routesOf(ctx);
  const swarm = openSwarm(ctx, cluster.files, cluster.state, settings, routes, met);
  try {
    return await act(swarm);
  } finally {
    swarm.close();
  }
}

export function openSwarm(
  ctx: WorkspaceView,
  files: ClusterFiles,
  state: Readonly<ClusterState>,
  settings: Settings,
  routes: Routes,
  met: readonly string[] = Object.keys(state.hostKeys),
): Swarm {
  // One that is there tells of others that are lost.
  if (![files.operatorCertificate, files.caCertificate, files.caKey].some(existsSync)) {
    throw new BeltError('failed', `Cluster ${ctx.clusterName} has no swarm yet`, {
      hint: cmd`belt swarm form <topology> <range>`,
    });
  }
  const credentials = readCredentials(files, state.cluster.id);
  const active = readCurrent(ctx.home).active[ctx.clusterName] ?? null;
  return new Swarm({
    credentials,
    cache: agentCacheIn(files.folder),
    machines: new Map(Object.entries(state.machines)),
    active,
    peerings: networkSettings(settings).peerings,
    contacted: met,
    signal: ctx.signal,
    agents: ctx.ports.agents,
    engines: ctx.ports.engines,
    election: {
      mayWait: () => ctx.recent.get(ctx, 'noDockerLeader') === undefined,
      onWait: () => ctx.tell('docker_election', "Waiting for Docker's managers to elect a leader"),
      onTimeout: () => ctx.recent.set(ctx, 'noDockerLeader', true),
    },
    link: ctx.choice.link,
    unreached: ctx.choice.unreachedAgents,
    agentCheck: ctx.choice.agentCheck,
    knownFailure: (name, record) => ctx.choice.silence?.failureOf(name, record),
    // These directories cannot list the machines in the cloud.
    followsManagers: !existsSync(files.sshKey) || Boolean(ctx.ports.env['BELT_NO_CLOUD']),
    // The controller starts without machine records, and gets none while the managers or the clouds do not answer.
    mayLackMachines: Boolean(ctx.ports.env['BELT_CONTROLLER']),
    route: routes.toAgents(state),
    warn: (message) => ctx.tell('agent_problem', message),
    findVacated: (managers) => findVacated(ctx, managers),
  });
}
