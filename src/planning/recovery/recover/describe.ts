/** The sentences and steps of `belt recover`. Pure. */
import { compressNames } from '../../../range/compress.ts';
import { describeFindings, describeRepairs } from '../../engines/describe.ts';
import { isWithinPlace } from '../relocate-regions.ts';
import { type Step, stepOn } from '../../steps/step.ts';
import { describeData } from '../../volumes/copies.ts';
import { listSome } from '../../volumes/messages.ts';
import { type NodeCondition, namesOf, nodesIn, type RecoveryFacts, type RecoveryNode } from './facts.ts';
import type { Stage } from './plan.ts';

export const rangeOf = (nodes: readonly RecoveryNode[]): string => compressNames(namesOf(nodes));

/** The predicate for one node, and for several. */
const CONDITIONS: Readonly<Record<Exclude<NodeCondition, 'ready'>, readonly [one: string, several: string]>> = {
  gone: ['no longer exists', 'no longer exist'],
  off: ['is powered off', 'are powered off'],
  blank: ['has not joined the swarm again', 'have not joined the swarm again'],
  'no-agent': ['runs without a working agent', 'run without a working agent'],
  expired: ['has an expired certificate', 'have expired certificates'],
  untrusted: ['fails the certificate check', 'fail the certificate check'],
  'cut-off': ['runs, but is cut off from the managers', 'run, but are cut off from the managers'],
  unreachable: ['is unreachable', 'are unreachable'],
};

function placeClause(facts: RecoveryFacts, place: string): string {
  const nodes = nodesIn(facts, 'unreachable').filter(({ datacenter }) => isWithinPlace(datacenter, place));
  const api = nodes.some(({ isInOutage }) => isInOutage) ? ', and so is its API' : '';
  return `${place} is unreachable (${rangeOf(nodes)})${api}`;
}

function nodeClauses(facts: RecoveryFacts, places: readonly string[]): string[] {
  const isInPlace = ({ condition, datacenter }: RecoveryNode): boolean =>
    condition === 'unreachable' && places.some((place) => isWithinPlace(datacenter, place));

  const others = Object.entries(CONDITIONS).flatMap(([condition, [one, several]]) => {
    const nodes = facts.nodes.filter((node) => node.condition === condition && !isInPlace(node));
    return nodes.length === 0 ? [] : `${rangeOf(nodes)} ${nodes.length === 1 ? one : several}`;
  });
  return [...places.map((place) => placeClause(facts, place)), ...others];
}

const QUORUM: Readonly<Record<RecoveryFacts['quorum'], string | null>> = {
  healthy: null,
  electing: 'The managers answer, but have not elected a leader',
  lost: 'The swarm has lost quorum',
  none: 'No manager answers',
};

/** What is wrong. `places` are the regions and zones that are unreachable as a whole. Empty if nothing is. */
export function describeFaults(facts: RecoveryFacts, places: readonly string[]): string {
  const { quorum, blockedAddress, engines, unfinishedRestore, unfinishedRelocation, unfinishedRejoins } = facts;
  if (blockedAddress !== null && nodesIn(facts, 'gone', 'off').length === 0 && places.length === 0)
    return `No machine answers, and the firewalls do not admit your address, ${blockedAddress}.`;

  const sentences = [[QUORUM[quorum] ?? [], nodeClauses(facts, places).join('; ') || []].flat().join(': ')];
  const replaced = facts.nodes.filter(({ successorPlace }) => successorPlace !== undefined);
  for (const [place, nodes] of Map.groupBy(replaced, ({ successorPlace }) => successorPlace))
    sentences.push(`A recovery has already ordered ${rangeOf(nodes)} in ${place}`);
  if (engines.length > 0) sentences.push(describeFindings(engines));
  if (unfinishedRestore !== null) sentences.push('A restore of the cluster has not finished');
  if (unfinishedRelocation.length > 0) sentences.push('A relocation has not finished');
  if (unfinishedRejoins.length > 0)
    sentences.push(`The replacement of ${compressNames(unfinishedRejoins)} has not finished`);

  if (facts.returned.length > 0)
    sentences.push(`Tasks run outside the swarm on ${compressNames(facts.returned)}, which a relocation has replaced`);

  const lost = facts.copies.filter(({ isLost }) => isLost).map(({ volume }) => describeData(volume));
  if (lost.length > 0) sentences.push(`The data of ${listSome([...new Set(lost)])} is missing`);
  return sentences.flatMap((sentence) => (sentence === '' ? [] : `${sentence}.`)).join(' ');
}

function nodeSteps(nodes: readonly RecoveryNode[], role: string): Step[] {
  return [
    ...stepOn('create', namesOf(nodesIn({ nodes }, 'gone')), `recreate the lost ${role}`),
    ...stepOn('rejoin', namesOf(nodes), 'join the swarm again, with the former role and labels'),
  ];
}

export function stepsOfStage(stage: Stage, cluster: string): Step[] {
  switch (stage.kind) {
    case 'access':
      return stepOn('open', [cluster], `admit ${stage.sources} in allow_from and the firewalls`);
    case 'stop':
      return stepOn('stop', stage.machines, 'stop the tasks of the replaced machines, and keep their disks');
    case 'start': {
      const stopped = stage.nodes.filter(({ isStopped }) => isStopped);
      const others = stage.nodes.filter(({ isStopped }) => !isStopped);
      return [
        ...stepOn('start', namesOf(others), 'start the machines'),
        ...stepOn('start', namesOf(stopped), 'start the machines, which an operator had stopped'),
      ];
    }
    case 'agents':
      return stepOn('bootstrap', namesOf(stage.nodes), 'repair and start the agents');
    case 'engines':
      return [...Map.groupBy(stage.findings, ({ repair }) => repair).values()].flatMap((same) =>
        stepOn('update', [...new Set(same.map(({ node }) => node ?? cluster))], describeRepairs(same)),
      );
    case 'rebuild':
      return [
        ...stepOn('rebuild', stage.lacksQuorum ? [cluster] : [], 'regain quorum from the most up-to-date manager'),
        ...nodeSteps(stage.nodes, 'managers'),
      ];
    case 'workers':
      return nodeSteps(stage.nodes, 'workers');
    case 'volumes':
      return stage.copies.flatMap(({ volume, node }) =>
        stepOn('copy', [node], `restore ${describeData(volume)} from its latest backup`),
      );
    case 'relocate': {
      const on = stage.nodes.length === 0 ? [cluster] : namesOf(stage.nodes);
      return stepOn('replace', on, `relocate ${stage.rules.join(' ')}, and keep the old disks`);
    }
    case 'restore': {
      const moves = stage.rules.length === 0 ? '' : `, and relocate ${stage.rules.join(' ')}`;
      const what = stage.resume === null ? 'restore the cluster from its latest backup' : 'continue the restore';
      return stepOn('restore', [cluster], what + moves);
    }
  }
}
