/** `belt swarm adopt` and `belt cluster detach`. */
import * as v from 'valibot';

import { type AdoptionPlan, adoptSwarm as adopt, planAdoption } from '../operations/adoption/adopt-swarm.ts';
import { detachCluster as detach } from '../operations/adoption/detach-cluster.ts';
import type { Step } from '../planning/steps/step.ts';
import type { Workspace } from '../workspace/workspace.ts';
import { libraryFunction } from './call.ts';
import { type Checked, FLAG, optionalRequest, requiredRequest, TEXT } from './request.ts';
import type { Workplace } from './workplace.ts';
import { adoptionFailure } from '../operations/adoption/adoption-failure.ts';
import { requireSuccess } from './failed-result.ts';

export interface AdoptRequest {
  /** `[USER@]HOST[:PORT]` of a manager, or the name of a machine. */
  readonly manager: string;
  /** `[USER@]HOST[:PORT]` for nodes that belt cannot find, by host name or node ID. */
  readonly logins?: Readonly<Record<string, string>>;
  /** Replace the agents of a cluster whose directory is lost. */
  readonly replaceAgents?: boolean;
}

export interface AdoptionPreview {
  readonly nodes: readonly {
    readonly name: string;
    readonly address: string | null;
    readonly role: 'manager' | 'worker';
    readonly availability: 'active' | 'pause' | 'drain';
    readonly engineVersion: string | null;
  }[];
  /** Nodes that stay in the swarm without an agent. Repeat the call to add them. */
  readonly skipped: readonly { readonly name: string; readonly reason: string }[];
  readonly steps: readonly Step[];
  readonly warnings: readonly string[];
}

export interface AdoptResult extends AdoptionPreview {
  readonly cluster: string;
  /** The cluster file that was written. Null if an existing one was kept. */
  readonly file: string | null;
  /** Set if a lost folder was recreated: the steps that lock out the computer that had it. */
  readonly lockOut?: readonly { readonly text: string; readonly commands: readonly string[] }[];
}

export interface DetachResult {
  readonly detached: readonly string[];
  /** Unreachable machines, which still have the agent. */
  readonly skipped: readonly string[];
}

const ADOPT = { manager: TEXT, logins: v.optional(v.record(TEXT, TEXT), {}), replaceAgents: FLAG };

function plan(ws: Workspace, { logins, ...rest }: Checked<typeof ADOPT>): Promise<AdoptionPlan> {
  return planAdoption(ws, { ...rest, logins: new Map(Object.entries(logins)) });
}

/** Manages a running swarm, or starts one on a server. Rejects with `protected` unless the listener confirms. */
export const adoptSwarm: (place: Workplace, request: AdoptRequest) => Promise<AdoptResult> = libraryFunction(
  'swarm adopt',
  [requiredRequest(ADOPT)],
  async (ws, request) => {
    const adopted = await adopt(ws, await plan(ws, request));
    return requireSuccess(adopted, adoptionFailure(adopted));
  },
);

/** The dry run of {@link adoptSwarm}. */
export const previewAdoption: (place: Workplace, request: AdoptRequest) => Promise<AdoptionPreview> = libraryFunction(
  'swarm adopt',
  [requiredRequest(ADOPT)],
  async (ws, request) => {
    const { nodes, skipped, steps, warnings } = await plan(ws, request);
    return { nodes, skipped, steps, warnings };
  },
  { dryRun: true },
);

/** Removes belt and leaves Docker's swarm running. Rejects with `protected` unless the listener confirms. */
export const detachCluster: (place: Workplace, request?: { readonly force?: boolean }) => Promise<DetachResult> =
  libraryFunction('cluster detach', [optionalRequest({ force: FLAG })], async (ws, request) => {
    const result = await detach(ws.with({ cluster: ws.clusterName }), request);
    return result ?? { detached: [], skipped: [] };
  });
