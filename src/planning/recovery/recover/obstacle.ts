/** Why a cluster is not healthy once `belt recover` has no stage left. Pure. */
import { BeltError } from '../../../errors.ts';
import { cmd, type Hint } from '../../../hint.ts';
import { manualCommandsFor } from '../../engines/describe.ts';
import { describeData } from '../../volumes/copies.ts';
import { describeFaults, rangeOf, relocationAdvice } from './describe.ts';
import { isOwnServer, isWhole, nodesIn, type RecoveryFacts, type RecoveryNode } from './facts.ts';
import { copiesLeftOn } from './plan.ts';

/** How to give up the nodes. A removal is never the advice for a machine with the only current copy of some data. */
function removalAdvice(facts: RecoveryFacts, nodes: readonly RecoveryNode[], otherwise: string): string {
  const [copy] = copiesLeftOn(facts, nodes);
  if (copy === undefined) return otherwise;

  const fact = `Keep ${copy.node}, which has the only current copy of ${describeData(copy.volume)}.`;
  if (copy.savedAt === null) return `${fact} That data has no backup.`;
  return `${fact} To continue from its backup meanwhile, run belt backup restore with --volume ${copy.volume} and --node.`;
}

/** `--onto` refuses while a former node answers. */
function ontoAdvice(facts: RecoveryFacts): string {
  const advice = 'If all managers are permanently lost, run belt recover with --onto USER@NEW_SERVER.';
  const running = nodesIn(facts, 'ready', 'cut-off');
  if (running.length === 0) return advice;
  return `${advice} That replaces every node with its backup, so first copy any newer data from ${rangeOf(running)}, and shut down those servers.`;
}

function ownServerAdvice(facts: RecoveryFacts, nodes: readonly RecoveryNode[]): Hint {
  const range = rangeOf(nodes);
  const check = `Check the power, the network and the firewall of ${range} in your provider's console. If an address has changed, correct it in generic.hosts.`;
  if (facts.quorum === 'none') return { commands: [cmd`belt network --check`], text: `${check} ${ontoAdvice(facts)}` };

  const remove = 'Remove a server that is permanently lost, and add a new one with belt swarm add.';
  const hasData = copiesLeftOn(facts, nodes).length > 0;
  return {
    commands: [hasData ? cmd`belt network --check` : cmd`belt swarm remove ${range} --dry-run`],
    text: `${check} ${removalAdvice(facts, nodes, remove)}`,
  };
}

/** The cause has its own repair, such as a setting that requires trust. */
function cloudAdvice(facts: RecoveryFacts, nodes: readonly RecoveryNode[]): Hint {
  const failure = facts.cloudFailure ?? facts.outages[0]?.error;
  const cause = failure === undefined ? '' : `: ${failure.message.replace(/\.?(\nAllow [^\n]*\?)?$/, '')}`;
  const repair = facts.cloudFailure?.hint;
  const advice =
    repair?.commands === undefined ? (repair?.text ?? 'Check your connection and credentials.') : repair.text;
  const others = facts.cloudFailure === undefined ? relocationAdvice(facts, nodes) : [];
  return {
    commands: repair?.commands ?? [cmd`belt doctor`],
    text: [`Failed to ask the cloud which machines still exist${cause}.`, advice ?? [], others].flat().join(' '),
  };
}

/** The machines that belt could neither restart nor replace. */
function unreachableAdvice(facts: RecoveryFacts, nodes: readonly RecoveryNode[]): Hint {
  if (nodes.every(isOwnServer)) return ownServerAdvice(facts, nodes);

  if (!facts.hasCloudLists || nodes.some(({ isInOutage }) => isInOutage)) return cloudAdvice(facts, nodes);

  if (facts.quorum === 'none')
    return {
      commands: [cmd`belt network --check`],
      text: `The cloud lists ${rangeOf(nodes)} as running, so check your own connection. Run belt recover with --allow-from if your address has changed, or with --relocate if the region has failed.`,
    };

  const range = rangeOf(nodes.filter((node) => !isOwnServer(node)));
  const advice = [
    `The cloud lists ${range} as running.`,
    removalAdvice(facts, nodes, ''),
    ...relocationAdvice(facts, nodes),
  ];
  return { commands: [cmd`belt network --check`], text: advice.filter(Boolean).join(' ') };
}

function adviceFor(facts: RecoveryFacts): Hint | null {
  const unreachable = nodesIn(facts, 'unreachable');
  if (unreachable.length > 0) return unreachableAdvice(facts, unreachable);

  const [untrusted] = nodesIn(facts, 'untrusted');
  if (untrusted !== undefined) {
    const { message, hint } = untrusted.failure ?? {};
    return {
      commands: hint?.commands ?? [cmd`belt doctor`],
      text: [message ?? [], hint?.text ?? []].flat().join('. '),
    };
  }

  const off = nodesIn(facts, 'off');
  if (off.length > 0)
    return {
      commands: [cmd`belt start ${rangeOf(off)}`],
      text: [
        removalAdvice(facts, off, 'Remove a machine that can never start with belt rm, and rerun this command.'),
        ...relocationAdvice(facts, off),
      ].join(' '),
    };

  const withoutAgent = nodesIn(facts, 'no-agent', 'expired');
  if (withoutAgent.length > 0) return { commands: [cmd`belt logs ${rangeOf(withoutAgent)}`] };
  if (facts.quorum === 'electing' || nodesIn(facts, 'cut-off').length > 0)
    return { commands: [cmd`belt network --check`], text: 'A firewall or a network partition separates the nodes.' };

  if (facts.engines.length > 0) return { commands: manualCommandsFor(facts.engines) };

  if (facts.returned.length > 0) return { commands: [cmd`belt network apply`] };

  return isWhole(facts) ? null : { commands: [cmd`belt doctor`] };
}

/** The refusal that names what is missing. Null if the nodes and their engines are healthy. */
export function obstacleIn(facts: RecoveryFacts): BeltError | null {
  const advice = adviceFor(facts);
  return advice && new BeltError('refused', describeFaults(facts, []), { hint: { ...advice, verbatim: true } });
}
