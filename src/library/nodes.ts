/** `belt swarm drain`, `activate` and `upgrade`. */
import * as v from 'valibot';

import type { ChangeResult } from '../operations/nodes/change-nodes.ts';
import { activate, drain } from '../operations/tasks/drain.ts';
import { checkServices } from '../operations/tasks/check-services.ts';
import { readUpgrade } from '../operations/upgrade/upgrade-request.ts';
import { upgradeNodes as upgrade } from '../operations/upgrade/upgrade-nodes.ts';
import type { Step } from '../planning/steps/step.ts';
import type { ServiceHealth } from '../planning/tasks/service-health.ts';
import { parseDuration } from '../workspace/duration.ts';
import { readRanges } from '../workspace/ranges.ts';
import type { Workspace } from '../workspace/workspace.ts';
import { libraryFunction, previewFunction, rangesOf } from './call.ts';
import type { Preview } from './preview.ts';
import { type Checked, FLAG, NAMES, requiredRequest, TEXT } from './request.ts';
import type { Names, Workplace } from './workplace.ts';

export interface DrainRequest {
  readonly names: Names;
  /** The limit for each drain, restart or health check. Default: `10m`. */
  readonly timeout?: string;
  /** Start replacement tasks first, so that services keep their replica count. */
  readonly surge?: boolean;
}

export interface NodeChange {
  readonly name: string;
  /** False if the node already had the requested availability. */
  readonly changed: boolean;
}

export interface UpgradeRequest extends DrainRequest {
  /** Upgrade belt's agent to this release. */
  readonly agent?: boolean;
  /** Upgrade Docker Engine to this version, such as `26.1`. */
  readonly engine?: string;
  /** Upgrade system packages, and reboot if they require it. */
  readonly os?: boolean;
  readonly reboot?: boolean;
  /** Resize the machines, such as to `16gb`. */
  readonly size?: string;
  /** Recreate the machines from this image. Their disks are lost. */
  readonly image?: string;
  /** Workers to upgrade at once after the first: a number or a percentage. Default: `10%`. */
  readonly parallel?: number | string;
  /** How long nodes must be healthy before the next ones start. Default: `5s`. */
  readonly healthyFor?: string;
  /** Continue even if the managers lose quorum meanwhile, or data is lost. */
  readonly force?: boolean;
}

export interface UpgradeResult {
  /** Empty if all nodes were up to date. */
  readonly steps: readonly Step[];
  readonly warnings: readonly string[];
  /** Null if no node has an engine. */
  readonly services: ServiceHealth | null;
}

const DRAIN = { names: NAMES, timeout: v.optional(TEXT, '10m'), surge: FLAG };
const UPGRADE = {
  ...DRAIN,
  agent: FLAG,
  engine: v.optional(TEXT),
  os: FLAG,
  reboot: FLAG,
  size: v.optional(TEXT),
  image: v.optional(TEXT),
  parallel: v.optional(v.union([v.number(), TEXT]), '10%'),
  healthyFor: v.optional(TEXT, '5s'),
  force: FLAG,
};

async function runDrain(ws: Workspace, { names, timeout, surge }: Checked<typeof DRAIN>): Promise<NodeChange[]> {
  const timeoutMs = parseDuration(timeout, 'timeout');
  return drain(ws, readRanges(ws, await rangesOf(ws, names)), { timeoutMs, surge });
}

/** Drains nodes and waits until their tasks run elsewhere. Rejects with `unknown_machine`, `unplaced` or `timeout`. */
export const drainNodes: (place: Workplace, request: DrainRequest) => Promise<NodeChange[]> = libraryFunction(
  'swarm drain',
  [requiredRequest(DRAIN)],
  runDrain,
);

/** The dry run of {@link drainNodes}. */
export const previewDrain: (place: Workplace, request: DrainRequest) => Promise<Preview> = previewFunction(
  'swarm drain',
  [requiredRequest(DRAIN)],
  runDrain,
);

/** Lets drained nodes run tasks again. Rejects with `unknown_machine`. */
export const activateNodes: (place: Workplace, request: { readonly names: Names }) => Promise<NodeChange[]> =
  libraryFunction('swarm activate', [requiredRequest({ names: NAMES })], async (ws, { names }) =>
    activate(ws, readRanges(ws, await rangesOf(ws, names))),
  );

async function runUpgrade(ws: Workspace, request: Checked<typeof UPGRADE>): Promise<ChangeResult> {
  const { names, timeout, surge, parallel, healthyFor, ...rest } = request;
  const timeoutMs = parseDuration(timeout, 'timeout');
  const ranges = await rangesOf(ws, names);
  const wanted = readUpgrade(ws, { ...rest, ranges, parallel: String(parallel), 'healthy-for': healthyFor });
  const run = (own: Workspace) => upgrade(own, wanted, { timeoutMs, surge });
  if (wanted.agent) return run(ws);
  return (await import('../operations/run/old-agents.ts')).refuseOldAgents(ws, run);
}

/** Runs a rolling upgrade, and stops at the first node that is unhealthy afterwards. The data guard applies. */
export const upgradeNodes: (place: Workplace, request: UpgradeRequest) => Promise<UpgradeResult> = libraryFunction(
  'swarm upgrade',
  [requiredRequest(UPGRADE)],
  async (ws, request) => {
    const { steps, warnings } = await runUpgrade(ws, request);
    return { steps, warnings, services: await checkServices(ws) };
  },
);

/** The dry run of {@link upgradeNodes}. */
export const previewUpgrade: (place: Workplace, request: UpgradeRequest) => Promise<Preview> = previewFunction(
  'swarm upgrade',
  [requiredRequest(UPGRADE)],
  runUpgrade,
);
