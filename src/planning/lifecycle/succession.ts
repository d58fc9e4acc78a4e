/** What a successor of the managers must fence, and which consent that requires. Pure. */
import { isSameMachine } from '../../machines/identity.ts';
import type { Machine } from '../../machines/machine.ts';
import { compressNames } from '../../range/compress.ts';
import { type Step, stepOn } from '../steps/step.ts';
import { quorumOf } from '../topology/quorum.ts';
import { describeFence, type FencePlan, mayBeRunning, NO_FENCE } from './fence.ts';

export interface Succession {
  readonly fence: FencePlan;
  /** The names of all former voters. */
  readonly voters: readonly string[];
  /** The unreachable managers that may have a quorum of their own, if the fence powers off any machine. */
  readonly runningQuorum: readonly string[];
  /** The machines that belt cannot power off, and whose data the successor restores from a backup. */
  readonly copied: readonly string[];
  /** The clouds of the unfenced managers' successor that cannot be marked now. */
  readonly unmarked: readonly string[];
}

export const NO_SUCCESSION: Succession = { fence: NO_FENCE, voters: [], runningQuorum: [], copied: [], unmarked: [] };

interface FormerSide {
  readonly fence: FencePlan;
  /** The names of all former voters, also of those that answer. */
  readonly voters: readonly string[];
  /** The nodes whose data is restored from a backup. */
  readonly restored?: readonly string[];
  /** The drivers on whose machines belt cannot write the generation now. */
  readonly unmarked?: readonly string[];
}

const namesOf = (machines: readonly Machine[]): string[] => machines.map(({ name }) => name);

/** The voters that may have a quorum, or none. A machine whose state is unknown counts as running. */
function possibleQuorum(fence: FencePlan, voters: readonly string[]): string[] {
  const votersIn = (machines: readonly Machine[]): string[] =>
    [...new Set(namesOf(machines))].filter((name) => voters.includes(name));
  const candidates = [votersIn(fence.powerOff), votersIn(mayBeRunning(fence))];
  return candidates.find(({ length }) => length >= quorumOf(new Set(voters).size)) ?? [];
}

export function decideSuccession({ fence, voters, restored = [], unmarked = [] }: FormerSide): Succession {
  // After a total loss, the cloud rightly lists nothing. The witnesses warn of another account.
  const unfenced = fence.unfenced.filter(({ why }) => why !== 'empty_list');
  const names = namesOf(unfenced.map(({ machine }) => machine));
  return {
    fence: { ...fence, unfenced },
    voters,
    runningQuorum: fence.powerOff.length > 0 ? possibleQuorum(fence, voters) : [],
    copied: names.filter((name) => restored.includes(name)),
    unmarked: names.some((name) => voters.includes(name)) ? unmarked : [],
  };
}

/**
 * The former voters that may have a quorum, if a restore would erase the state of one of them. `silent` sorts the
 * voters that do not answer, and the restore reuses those that its own fence leaves out. An existing server never has a
 * known state, and a cloud rightly lists nothing after a total loss, so neither is a reason by itself.
 */
export function reusedQuorum(silent: FencePlan, { fence, voters }: Pick<Succession, 'fence' | 'voters'>): string[] {
  const unlisted = silent.unfenced.flatMap(({ machine, why }) => (why === 'no_list' ? machine : []));
  const isReused = (machine: Machine): boolean => !mayBeRunning(fence).some((one) => isSameMachine(one, machine));
  return [...silent.powerOff, ...unlisted].some(isReused) ? possibleQuorum(silent, voters) : [];
}

export function describeRunningQuorum(names: readonly string[], { powerOff }: FencePlan): string {
  const subject = `${compressNames(names)} ${names.length === 1 ? 'is' : 'are'} unreachable`;
  const unknown = names.filter((name) => !namesOf(powerOff).includes(name));
  if (unknown.length === 0) return `${subject}, but running with a quorum, and may still serve clients.`;
  return `${subject}, but may be running with a quorum, because the state of ${compressNames(unknown)} is unknown.`;
}

export const describeCopies = (names: readonly string[]): string =>
  `${compressNames(names)} may keep running beside the restored data, and what clients write there is lost.`;

/** The plan's warnings. */
export function describeSuccession({ fence, runningQuorum, copied, unmarked }: Succession): string[] {
  const sentences = describeFence(fence);
  if (runningQuorum.length > 0) sentences.unshift(describeRunningQuorum(runningQuorum, fence));
  if (copied.length > 0) sentences.push(describeCopies(copied));
  if (unmarked.length > 0)
    sentences.push(
      `No mark can be written in ${unmarked.join(' or ')} now. A former controller that reaches the cloud but not the backup destination can still replace machines.`,
    );
  return sentences;
}

/** The part of a dry run that names the consent. */
export const consentIn = ({ runningQuorum }: Succession): { readonly requiresSplitBrain?: true } =>
  runningQuorum.length > 0 ? { requiresSplitBrain: true } : {};

export const FENCE_TITLE = 'power off the unreachable machines, and keep their disks';

export const fenceSteps = ({ fence }: Succession): Step[] => stepOn('stop', namesOf(fence.powerOff), FENCE_TITLE);
