/** Plans and confirms the fence of a rebuild, a restore or a relocation. */
import { failureIn, isBeltError } from '../../errors.ts';
import { type Command, formatCommand } from '../../hint.ts';
import { usesOwnServers } from '../../machines/driver-traits.ts';
import type { Machine } from '../../machines/machine.ts';
import type { FenceLists } from '../../planning/lifecycle/fence.ts';
import {
  decideSuccession,
  describeCopies,
  describeRunningQuorum,
  type Succession,
} from '../../planning/lifecycle/succession.ts';
import { isDown } from '../../planning/machines/fleet.ts';
import { compressNames } from '../../range/compress.ts';
import type { WorkspaceView } from '../../workspace/workspace.ts';
import { DATA_LOSS, decision, isLossAccepted, planFence } from './fence.ts';

/** The grant of a plan that has asked about a running quorum, so that its operations do not ask again. */
const SPLIT_BRAIN = 'split_brain';

interface Sides {
  /** The machines that get a successor, and may still run. */
  readonly former: readonly Machine[];
  /** The names of all former voters. */
  readonly voters: readonly string[];
  /** The nodes whose data is restored from a backup. */
  readonly restored?: readonly string[];
  /** The existing machines that will show the generation. New ones always do. */
  readonly marked?: readonly Machine[];
  /** The clouds' lists, if the caller has them. */
  readonly lists?: FenceLists | undefined;
}

/** The drivers of `machines`, if belt can tag none of these. */
async function findUnmarked(ws: WorkspaceView, machines: readonly Machine[], lists?: FenceLists): Promise<string[]> {
  const inClouds = machines.filter(({ driver }) => !usesOwnServers(driver));
  for (const machine of inClouds.filter((one) => lists !== null && !isDown(lists?.down ?? [], one))) {
    const driver = await ws.driver(machine.driver).catch(failureIn);
    if (!isBeltError(driver) && driver.tag !== undefined) return [];
  }
  return [...new Set(inClouds.map(({ driver }) => driver))];
}

export async function planSuccession(ws: WorkspaceView, sides: Sides): Promise<Succession> {
  const { former, marked = [], lists } = sides;
  const fence = await planFence(ws, former, lists);
  const unmarked = fence.unfenced.length === 0 ? [] : await findUnmarked(ws, marked, lists);
  return decideSuccession({ ...sides, fence, unmarked });
}

interface Consent {
  readonly allowSplitBrain?: boolean | undefined;
  /** The command without the flags that give the consent. */
  readonly command: Command;
}

/** Asks the questions that `--yes` does not answer. Throws `protected` if one is declined, or nobody can be asked. */
export async function confirmSuccession(
  ws: WorkspaceView,
  { fence, runningQuorum, copied }: Pick<Succession, 'fence' | 'runningQuorum' | 'copied'>,
  { allowSplitBrain = false, command }: Consent,
): Promise<void> {
  const flags: string[] = [];
  if (runningQuorum.length > 0 || allowSplitBrain) flags.push('--allow-split-brain');
  if (copied.length > 0 || ws.choice.allowDataLoss) flags.push('--allow-data-loss');
  const instead = formatCommand([...command, ...flags.filter((flag) => !command.includes(flag))]);

  if (runningQuorum.length > 0 && !allowSplitBrain && !ws.grants.covers(SPLIT_BRAIN, [])) {
    const running = compressNames(fence.powerOff.map(({ name }) => name));
    const message = `${describeRunningQuorum(runningQuorum, fence)} Power off ${running}, and continue without their changes?`;
    await ws.prompt(decision(ws, { code: 'split_brain', message, instead }));
    ws.grants.addOperations([SPLIT_BRAIN]);
  }
  if (copied.length > 0 && !isLossAccepted(ws)) {
    const message = `${describeCopies(copied)} Restore the data anyway?`;
    await ws.prompt(decision(ws, { code: 'data_loss', message, instead }));
    ws.grants.addOperations([DATA_LOSS]);
  }
}
