/** Sets and removes node labels. */
import { runAll } from '../../concurrency/run-all.ts';
import { BeltError, type Outcome, cmd } from '../../errors.ts';
import { withJournalEntry } from '../../swarm/records/journal.ts';
import { requireAmong } from '../../swarm/client/nodes.ts';
import { parseLabels } from '../../swarm/nodes/roles.ts';
import { compressNames } from '../../range/compress.ts';
import { LABELS_MAX } from '../../schemas/shapes.ts';
import { syncServicePortsWithLock } from '../../workspace/network/network-plan.ts';
import { withSwarm } from '../../workspace/swarm-session.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { isPinLabel, resolvePinLabel } from '../../planning/volumes/pin-label.ts';
import { withLease } from '../../workspace/with-lease.ts';
import { mayHoldData } from '../volumes/inspect.ts';
import { checkPins, chooseCopies } from '../volumes/sync-data.ts';
import { endDryRun, stepOn } from '../../workspace/propose.ts';
import { confirmPlan } from '../../workspace/confirm-plan.ts';

const CONCURRENCY = 20;

interface Labels {
  readonly set: Readonly<Record<string, string>>;
  readonly unset: readonly string[];
}

/**
 * Suggests `node1 disk=ssd` for `node1 disk ssd` or `node1 disk:ssd`, and `node1 disk=` for `node1 disk`. Otherwise
 * appends an example label.
 */
function withLabel(args: readonly string[]): string[] {
  const [, range = '', key, value = ''] = /^(.+?) ([a-z][\w.-]*)(?:[ :]([\w.-]+))?$/i.exec(args.join(' ')) ?? [];
  const isMachine = key === undefined || /\d$/.test(key);
  return isMachine ? [...args, 'disk=ssd'] : [...range.split(' '), `${key}=${value}`];
}

/** Separates ranges from labels, which may be in any order. Throws `usage` if either is missing. */
export function readLabels(args: readonly string[]): Labels & { readonly ranges: readonly string[] } {
  // No range has an equals sign or ends in a dash.
  const isLabel = (word: string): boolean => /=|-$/.test(word);
  const labels = args.filter(isLabel);
  const ranges = args.filter((word) => !isLabel(word));
  if (ranges.length === 0)
    throw new BeltError('usage', 'Missing argument RANGE', { hint: cmd`belt swarm label <range> ${labels}` });
  if (labels.length === 0)
    throw new BeltError('usage', 'Missing argument LABEL', {
      hint: { commands: [cmd`belt swarm label ${withLabel(ranges)}`], verbatim: true },
    });
  return { ranges, ...parseLabels(labels) };
}

/** Throws `usage` if the change would leave a node with too many labels. */
function checkLabelLimit(
  nodes: readonly { readonly name: string; readonly labels: Labels['set'] }[],
  { set, unset }: Labels,
): void {
  const removed = new Set(unset);
  const full = nodes
    .filter(({ labels }) => Object.keys({ ...labels, ...set }).filter((key) => !removed.has(key)).length > LABELS_MAX)
    .map(({ name }) => name);
  if (full.length > 0)
    throw new BeltError(
      'usage',
      `A node can have at most ${LABELS_MAX} labels, and ${compressNames(full)} would have more`,
      {
        hint: { commands: [cmd`belt swarm nodes`], text: 'Remove a label with KEY-.' },
      },
    );
}

/** Labels nodes and updates label-based ports. Returns which changed. Throws `unknown_machine` before any change. */
export async function labelNodes(
  ws: Workspace,
  names: readonly string[],
  { set, unset }: Labels,
): Promise<Outcome<{ readonly changed: boolean }>[]> {
  const labels: Labels = {
    set: Object.fromEntries(Object.entries(set).map(([key, value]) => [resolvePinLabel(key), value])),
    unset: [...new Set([...unset, ...unset.map(resolvePinLabel)])],
  };

  // A pin label decides which copy of some data counts, so it must not change during a move, a restore or healing.
  const movesData = [...Object.keys(labels.set), ...labels.unset].some(isPinLabel) && mayHoldData(ws.cluster(), names);
  const outcomes = await (movesData
    ? withLease(ws, (leased) => setLabels(leased, names, labels))
    : setLabels(ws, names, labels));
  await syncServicePortsWithLock(ws);
  return outcomes;
}

function setLabels(ws: Workspace, names: readonly string[], { set, unset }: Labels): ReturnType<typeof labelNodes> {
  const pins = Object.keys(set).filter(isPinLabel);
  const selectsCopy = pins.length > 0 && names.length === 1 && mayHoldData(ws.cluster(), names);
  return withSwarm(ws, ws.cluster(), async (swarm) => {
    const { nodes } = await swarm.cluster('cluster.nodes', {});
    requireAmong(names, nodes);
    const named = new Set(names);
    checkLabelLimit(
      nodes.filter(({ name }) => named.has(name)),
      { set, unset },
    );
    const changes = [
      ...Object.entries(set).map(([key, value]) => `set ${key}=${value}`),
      ...unset.map((key) => `remove ${key}`),
    ];
    await confirmPlan(ws, async () => {
      const switches = await checkPins(ws, names, pins);
      for (const sentence of switches) ws.tell('stack_warning', sentence);
      endDryRun(ws, stepOn('label', names, changes.join(', ')));

      const asks = switches.length > 0 && !ws.choice.allowDataLoss;
      const question = { code: 'restore', message: 'Switch to the other copy?', default: false } as const;
      return { question: asks ? question : null, acts: [], terms: String(switches.length) };
    });

    const label = async (node: string): Promise<{ readonly changed: boolean }> => {
      // The switch sets its pin labels itself, once the copy has its stamp.
      if (selectsCopy) await chooseCopies(ws, node, pins);
      const { changed } = await swarm.cluster('nodes.label', { node, set, unset: [...unset] });
      const before = nodes.find(({ name }) => name === node)?.labels ?? {};
      return { changed: changed || pins.some((key) => before[key] !== set[key]) };
    };
    return withJournalEntry(swarm, { action: 'label', subject: names, keeps: {}, why: changes.join(', ') }, () =>
      runAll(names, label, { limit: CONCURRENCY, signal: ws.signal, nameOf: (name) => name }),
    );
  });
}
