/** `belt network rotate`: replaces the mesh keys one group of nodes at a time, so that no link is down for long. */
import { runAll } from '../../concurrency/run-all.ts';
import { BeltError, cmd } from '../../errors.ts';
import { outcomeError } from '../../machines/outcome-error.ts';
import { planRotation } from '../../planning/steps/rotate.ts';
import type { Step } from '../../planning/steps/step.ts';
import { compressNames } from '../../range/compress.ts';
import type { CallParams } from '../../swarm-agent/protocol/calls.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import {
  changeNodes,
  type ChangeResult,
  type ChangeOptions,
  type PreparedChange,
  type NodeChangeContext,
} from '../nodes/change-nodes.ts';

/** How long a node may take to generate its key and report it to the managers, ms. */
const KEY_MS = 30_000;

/** `names` is null for all nodes. Throws `refused` if the cluster has no mesh. */
export function rotateKeys(
  ws: Workspace,
  names: readonly string[] | null,
  options: ChangeOptions,
): Promise<ChangeResult> {
  return changeNodes(ws, (context) => prepare(names, context), options);
}

async function prepare(
  names: readonly string[] | null,
  { access, fleet, rows }: NodeChangeContext,
): Promise<PreparedChange> {
  const { network } = await access.swarm.cluster('cluster.status', {});
  if (network.kind !== 'mesh')
    throw new BeltError('refused', 'No keys to rotate: this cluster uses private addresses, not a mesh', {
      hint: cmd`belt network`,
    });
  const on = names ?? rows.filter(({ nodeAddress }) => nodeAddress !== null).map(({ name }) => name);
  const absent = on.filter((name) => !rows.some((row) => row.name === name && row.nodeAddress !== null));
  if (absent.length > 0)
    throw new BeltError('unknown_machine', `Node ${absent.join(', ')} not found in the mesh`, {
      hint: cmd`belt swarm nodes`,
    });
  const phase = network.phase ?? 'used';
  return {
    action: 'network rotate',
    subject: on,
    keeps: {},
    steps: planRotation(fleet, on),
    warnings: [],
    question: null,
    actions: { rotate: rotationAction(access, on, phase) },
  };
}

type Phase = CallParams<'mesh.phase'>['phase'];

/** Rotates the keys of each step's nodes. An error names the nodes of `all` that are still pending. */
function rotationAction(
  { swarm, signal, limit }: NodeChangeContext['access'],
  all: readonly string[],
  phase: Phase,
): (step: Step) => Promise<void> {
  const pending = new Set(all);
  return async (step) => {
    const renew = (name: string) => swarm.node(name, 'node.rekey', {}, { timeoutMs: KEY_MS });
    const done = await runAll(step.on, renew, { limit, signal, nameOf: (name) => name });
    for (const { ok, name } of done) if (ok) pending.delete(name);
    const failure = outcomeError(done, 'given a new key');
    if (failure !== null)
      throw new BeltError(failure.code, failure.message, {
        hint: {
          commands: [cmd`belt network rotate ${compressNames([...pending])}`],
          text: 'Rotate the remaining nodes once they are reachable. All others have new keys.',
        },
      });
    // The phase does not change. The call returns when the managers have the new keys.
    await swarm.cluster('mesh.phase', { phase }, { timeoutMs: KEY_MS });
  };
}
