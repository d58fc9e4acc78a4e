/** What all plans of swarm operations start from. Pure. */
import type { ManagersBefore } from '../steps/check.ts';
import { StepList } from '../steps/step.ts';
import { quorumOf } from '../topology/quorum.ts';
import type { Survey } from './survey.ts';

export type Seen = Pick<Survey, 'voters' | 'reachable' | 'leader'>;
export const namesOf = (things: readonly { readonly name: string }[]): string[] => things.map(({ name }) => name);
export const OPEN = 'update the cloud firewall rules, if belt manages them';
export const LACK = 'install the agent, engine and certificates if missing';
export const begin = ({ voters, reachable }: Seen): StepList => new StepList(namesOf(voters), reachable);

/** The managers that a plan is checked against. Null if too few answered, because the others may still have quorum. */
export function managersOf({ voters, reachable, leader }: Seen): ManagersBefore | null {
  return reachable.length < quorumOf(voters.length) ? null : { managers: namesOf(voters), reachable, leader };
}
