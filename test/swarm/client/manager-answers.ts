/** Fixtures for the managers' health responses. */
import type { Answer, RaftView } from '../../../src/planning/swarm/survey.ts';

export const id = (name: string): string => name.padEnd(32, '0');
export const NAMES = ['mg0', 'mg1', 'mg2', 'mg3', 'mg4'];
export const members = (names: readonly string[]): RaftView['members'] =>
  names.map((name) => ({ id: id(name), name, address: `${name}:2378`, voter: true, datacenter: '' }));

export function view(overrides: Partial<RaftView> = {}): RaftView {
  return {
    state: 'follower',
    epoch: 0,
    term: 3,
    leader: null,
    commitIndex: 10,
    appliedIndex: 10,
    lastIndex: 10,
    lastTerm: 3,
    logBytes: null,
    snapshotIndex: 0,
    snapshotAgeMs: null,
    members: members(NAMES),
    ...overrides,
  };
}

export function answer(
  machine: string,
  raft: RaftView | null,
  overrides: Partial<NonNullable<Answer['health']>> = {},
): Answer {
  return {
    machine,
    health: {
      machine,
      nodeId: id(machine),
      role: raft === null ? 'worker' : 'manager',
      raft,
      session: null,
      epoch: raft?.epoch ?? 0,
      certificateExpires: '',
      state: null,
      problems: [],
      level: 1,
      mesh: null,
      storage: null,
      ...overrides,
    },
  };
}
export const unreachable = (machine: string): Answer => ({ machine, health: null });
