/** The sentences and steps of `belt recover`. Pure. */
import { compressNames } from '../../../range/compress.ts';
import { describeFindings, describeRepairs } from '../../engines/describe.ts';
import { isWithinPlace } from '../relocate-regions.ts';
import { type Step, stepOn } from '../../steps/step.ts';
import { describeData } from '../../volumes/copies.ts';
import { listSome } from '../../volumes/messages.ts';
import {
  isOwnServer,
  type NodeCondition,
  namesOf,
  nodesIn,
  type Protection,
  type RecoveryFacts,
  type RecoveryNode,
} from './facts.ts';
import type { Stage } from './plan.ts';
import type { VolumeCopy } from '../../volumes/restore.ts';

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

const BACKUP_FAULTS: Readonly<Record<NonNullable<Protection['backupFault']>, string>> = {
  none: 'The schedule has no complete backup',
  partial: 'The last backup is partial',
  failing: 'Scheduled backups are failing or overdue',
  undone: 'A restore of the cluster would skip data in the last backup',
};

/** How to give up the places in which only these nodes are. One node does not prove an outage, so belt proposes none. */
export function relocationAdvice({ nodes: all }: RecoveryFacts, nodes: readonly RecoveryNode[]): string[] {
  const isSilent = (place: string): boolean =>
    all.every((node) => node.datacenter !== place || node.condition === 'gone' || nodes.includes(node));
  const places = [...new Set(nodes.flatMap((node) => (isOwnServer(node) ? [] : node.datacenter)))].filter(isSilent);
  if (places.length === 0) return [];

  const verb = places.length === 1 ? 'has' : 'have';
  return [`If ${places.join(' and ')} ${verb} failed, run belt recover with --relocate ${places.join()}=REGION.`];
}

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
    sentences.push(`Replaced machines run outside the swarm: ${compressNames(facts.returned)}`);

  const lost = facts.copies.filter(({ isLost }) => isLost).map(({ volume }) => describeData(volume));
  if (lost.length > 0) sentences.push(`The data of ${listSome([...new Set(lost)])} is missing`);

  const { resumable, backupFault } = facts.protection;
  if (resumable.length > 0) sentences.push(`Healing is paused for ${listSome([...resumable])}`);
  if (backupFault !== null) sentences.push(BACKUP_FAULTS[backupFault]);
  return sentences.flatMap((sentence) => (sentence === '' ? [] : `${sentence}.`)).join(' ');
}

function nodeSteps(nodes: readonly RecoveryNode[], role: string): Step[] {
  return [
    ...stepOn('create', namesOf(nodesIn({ nodes }, 'gone')), `recreate the lost ${role}`),
    ...stepOn('rejoin', namesOf(nodes), 'join the swarm again, with the former role and labels'),
  ];
}

/** `backupOf` returns the ID of the planned backup of a copy, or of the cluster. */
export function stepsOfStage(
  stage: Stage,
  cluster: string,
  backupOf: (copy?: VolumeCopy) => string | undefined = () => undefined,
): Step[] {
  const source = (copy?: VolumeCopy): string => {
    const id = backupOf(copy);
    return id === undefined ? 'its backup' : `backup ${id}`;
  };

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
    case 'restart':
      return stepOn('reboot', namesOf(stage.nodes), 'restart the machines, which their cloud lists as running');
    case 'abandon':
      return stepOn('stop', namesOf(stage.nodes), 'power off and give up the machines, and keep their disks');
    case 'resume':
      return stepOn('resume', stage.groups, 'resume healing');
    case 'controller':
      return stepOn('setup', [cluster], 'install the controller, which no manager has any more');
    case 'backup':
      return stepOn('copy', [cluster], 'back up the cluster');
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
      return stage.copies.flatMap((copy) =>
        stepOn('copy', [copy.node], `restore ${describeData(copy.volume)} from ${source(copy)}`),
      );
    case 'relocate': {
      const on = stage.nodes.length === 0 ? [cluster] : namesOf(stage.nodes);
      return stepOn('replace', on, `relocate ${stage.rules.join(' ')}, and keep the old disks`);
    }
    case 'restore': {
      const moves = stage.rules.length === 0 ? '' : `, and relocate ${stage.rules.join(' ')}`;
      const what = stage.resume === null ? `restore the cluster from ${source()}` : 'continue the restore';
      return stepOn('restore', [cluster], what + moves);
    }
  }
}
