/** Chooses the manager whose copy of Docker's Swarm state a rebuild keeps. Pure. */
import { BeltError, cmd } from '../../errors.ts';

/** The end of Docker's Raft log on a manager. `index` is 0 if it has none. */
export interface EngineLog {
  readonly machine: string;
  /** `locked`: autolock encrypts the log. */
  readonly state: 'running' | 'stopped' | 'locked';
  readonly term: number;
  readonly index: number;
}

const compareLogs = (a: EngineLog, b: EngineLog): number => a.term - b.term || a.index - b.index;

/** The newest log. Among equal ones, a running engine comes first, and then `preferred`. */
export function newestLog(logs: readonly EngineLog[], preferred: string | null): EngineLog | undefined {
  const rank = ({ state, machine }: EngineLog): number =>
    2 * Number(state === 'running') + Number(machine === preferred);
  return logs.filter(({ index }) => index > 0).toSorted((a, b) => compareLogs(b, a) || rank(b) - rank(a))[0];
}

export interface EngineSourceInput {
  readonly logs: readonly EngineLog[];
  /** Why the logs of other reachable managers are unknown. */
  readonly failures: readonly BeltError[];
  readonly leader: string | null;
  /** The manager that the operator chose. */
  readonly from: string | null;
}

const LOST = 'Docker Swarm has no quorum';

/** For a swarm in which only Docker has lost quorum. Throws `refused` if a rebuild could discard newer state. */
export function chooseEngineSource({ logs, failures, leader, from }: EngineSourceInput): string {
  const best = newestLog(logs, from ?? leader);
  if (failures.length > 0)
    throw new BeltError(
      'refused',
      `${LOST}, and its newest state is unknown. ${failures.map(({ message }) => message).join('. ')}`,
      {
        hint: { rerun: true, text: `Restore SSH access, then rerun the command. ${overrideFor(best?.machine)}`.trim() },
      },
    );
  if (best === undefined)
    throw new BeltError('refused', `${LOST}, and no reachable manager has its state`, {
      hint: { commands: [cmd`belt backup ls`], text: 'Start the other managers, or restore a backup.' },
    });

  const { machine, state } = best;
  if (state === 'stopped') {
    const running = newestLog(
      logs.filter((log) => log.state === 'running'),
      from,
    );
    throw new BeltError('refused', `${LOST}. Docker is stopped on ${machine}, which has the newest state.`, {
      machine,
      hint: {
        commands: [cmd`belt bootstrap ${machine}`],
        text: `Start Docker there. ${overrideFor(running?.machine)}`.trim(),
      },
    });
  }
  if (from !== null && from !== machine)
    throw new BeltError('refused', `${LOST}, and ${machine} has newer Swarm state than ${from}`, {
      machine: from,
      hint: cmd`belt swarm rebuild --from ${machine} --dry-run`,
    });
  return machine;
}

const overrideFor = (machine: string | undefined): string =>
  machine === undefined
    ? ''
    : `If that is impossible, pass --from ${machine} --force to discard the changes that ${machine} lacks.`;
