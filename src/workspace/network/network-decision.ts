/** Applies the decision about the network to a cluster's machines and settings. */
import type { Machine } from '../../machines/machine.ts';
import { decideNetwork, type NetworkDecision, placedMachine, type SwarmNetwork } from '../../planning/network/kind.ts';
import { engineOf, engineSpec } from '../swarm-session.ts';
import type { WorkspaceView } from '../workspace.ts';
import { networkSettings } from './network-settings.ts';

interface Change extends Pick<SwarmNetwork, 'current' | 'unknownJoiners'> {
  /** Overrides the setting `network`. */
  readonly configured?: SwarmNetwork['configured'];
  readonly nodes: readonly Machine[];
  readonly joiners?: readonly Machine[];
}

export async function networkDecision(ws: WorkspaceView, change: Change): Promise<NetworkDecision> {
  const { network: configured, peerings, selectors } = networkSettings(await ws.settings());
  const engine = await engineSpec(ws);
  const place = (machine: Machine) => placedMachine(machine, engineOf(machine, engine).kind === 'docker', selectors);

  const { nodes, joiners = [] } = change;
  return decideNetwork({ configured, ...change, peerings, nodes: nodes.map(place), joiners: joiners.map(place) });
}
