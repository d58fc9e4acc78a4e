/** Why a cluster is not healthy once `belt recover` has no stage left. Pure. */
import { BeltError } from '../../../errors.ts';
import { cmd, type Hint } from '../../../hint.ts';
import { manualCommandsFor } from '../../engines/describe.ts';
import { driverIn, HOSTS_DRIVER } from '../../groups/providers.ts';
import { describeFaults, rangeOf } from './describe.ts';
import { nodesIn, type RecoveryFacts, type RecoveryNode } from './facts.ts';

const isOwnServer = ({ datacenter }: RecoveryNode): boolean => driverIn(datacenter) === HOSTS_DRIVER;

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
  return {
    commands: [cmd`belt swarm remove ${range} --dry-run`],
    text: `${check} Remove a server that is permanently lost, and add a new one with belt swarm add.`,
  };
}

/** Unreachable is not gone, so belt replaces none of these machines by itself. */
function unreachableAdvice(facts: RecoveryFacts, nodes: readonly RecoveryNode[]): Hint {
  if (nodes.every(isOwnServer)) return ownServerAdvice(facts, nodes);

  const failure = facts.outages[0]?.error;
  if (!facts.hasCloudLists || nodes.some(({ isInOutage }) => isInOutage))
    return {
      commands: [cmd`belt doctor`],
      text: `Failed to ask the cloud which machines still exist${failure ? `: ${failure.message}` : ''}. Check your connection and credentials.`,
    };

  if (facts.quorum === 'none')
    return {
      commands: [cmd`belt network --check`],
      text: `The cloud lists ${rangeOf(nodes)} as running, so check your own connection. Run belt recover with --allow-from if your address has changed, or with --relocate if the region has failed.`,
    };

  const range = rangeOf(nodes.filter((node) => !isOwnServer(node)));
  return {
    commands: [cmd`belt restart ${range}`],
    text: `The cloud lists ${range} as running, so try a restart. Remove a machine that is permanently lost with belt rm, and rerun this command.`,
  };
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
      text: 'Remove a machine that can never start with belt rm, and rerun this command.',
    };

  const withoutAgent = nodesIn(facts, 'no-agent', 'expired');
  if (withoutAgent.length > 0) return { commands: [cmd`belt logs ${rangeOf(withoutAgent)}`] };
  if (facts.quorum === 'electing' || nodesIn(facts, 'cut-off').length > 0)
    return { commands: [cmd`belt network --check`], text: 'A firewall or a network partition separates the nodes.' };

  if (facts.engines.length > 0) return { commands: manualCommandsFor(facts.engines) };

  if (facts.returned.length > 0) return { commands: [cmd`belt network apply`] };

  const isWhole = facts.quorum === 'healthy' && facts.nodes.every(({ condition }) => condition === 'ready');
  const isFinished = facts.unfinishedRestore === null && facts.unfinishedRelocation.length === 0;
  return isWhole && isFinished ? null : { commands: [cmd`belt doctor`] };
}

/** The refusal that names what is missing. Null if the nodes and their engines are healthy. */
export function obstacleIn(facts: RecoveryFacts): BeltError | null {
  const advice = adviceFor(facts);
  return advice && new BeltError('refused', describeFaults(facts, []), { hint: { ...advice, verbatim: true } });
}
