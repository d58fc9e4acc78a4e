/**
 * A plan is a list of steps that is decided before anything changes. `--dry-run` prints the list, check.ts checks it,
 * and `runPlan` executes it in order. Pure.
 */
import { quorumOf } from '../topology/quorum.ts';

/** The kind of a step. Scripts rely on these values (`--dry-run --json`). */
export type Act =
  // Machines.
  | 'create'
  | 'start'
  | 'stop'
  | 'reboot'
  | 'resize'
  | 'upgrade'
  | 'replace'
  | 'setup'
  | 'destroy'
  // Agents, certificates and firewall rules. `open` adds rules before they are needed, and `close` removes old ones
  // afterwards. `clear` removes belt from a host that it did not create.
  | 'bootstrap'
  | 'clear'
  | 'open'
  | 'close'
  | 'rotate'
  // The first manager of a new swarm, of a swarm that lost quorum, or of a restored one.
  | 'init'
  | 'rebuild'
  | 'restore'
  // Nodes and their roles. `forget` removes a node whose machine is gone, and `lead` transfers leadership.
  | 'join'
  | 'rejoin'
  | 'promote'
  | 'demote'
  | 'leave'
  | 'forget'
  | 'lead'
  | 'label'
  // A node's engine rejoins Docker's swarm with another address.
  | 'move'
  // Availability.
  | 'drain'
  | 'pause'
  | 'activate'
  // Volumes, and the services that stop and start for them.
  | 'copy'
  | 'suspend'
  | 'resume'
  // The services of a stack.
  | 'deploy'
  | 'verify'
  | 'prune'
  // A setting, record or certificate of the cluster.
  | 'update';

/** The managers at one point of a plan. */
export interface Quorum {
  /** Voting managers. */
  readonly managers: number;
  readonly reachable: number;
  /** The number of reachable managers that a quorum requires. */
  readonly needed: number;
}

/** One step. Its machines are processed in parallel, and it finishes before the next step starts. */
export interface Step {
  readonly do: Act;
  /** Names of machines or nodes. */
  readonly on: readonly string[];
  /** The reason, as a phrase for display. */
  readonly why: string;
  /** What a copy or a setup brings to the nodes, if a plan has several. */
  readonly subject?: string;
  /** The role that the step gives the nodes, if any. */
  readonly as?: 'manager' | 'worker';
  /** A later step of the plan reverts the role. */
  readonly forAWhile?: true;
  /** The managers before the step, or null if there is no swarm yet. */
  readonly before: Quorum | null;
}

/** How a step changes the managers. */
export interface ManagerChange extends Pick<Step, 'as' | 'forAWhile'> {
  /** Names that vote and are reachable afterwards. */
  readonly gains?: readonly string[];
  /** Names that no longer vote. */
  readonly loses?: readonly string[];
  /** Names that still vote, but are unreachable afterwards. */
  readonly makesUnreachable?: readonly string[];
  /** The Raft group restarts with only these members. */
  readonly restarts?: readonly string[];
}

/** Builds a list of steps, and tracks the quorum before each. */
export class StepList {
  readonly steps: Step[] = [];
  #managers: ReadonlySet<string>;
  #reachable: ReadonlySet<string>;

  constructor(managers: readonly string[], reachable: readonly string[]) {
    this.#managers = new Set(managers);
    this.#reachable = new Set(reachable);
  }

  /** Adds a step, unless `on` is empty. */
  add(action: Act, on: readonly string[], why: string, change: ManagerChange = {}): this {
    if (on.length === 0) return this;
    const { gains = [], loses = [], makesUnreachable = [], restarts, ...roleChange } = change;
    this.steps.push({ do: action, on, why, ...roleChange, before: this.#quorum() });
    const [managers, reachable] = restarts === undefined ? [this.#managers, this.#reachable] : [restarts, restarts];
    this.#managers = new Set([...managers, ...gains].filter((name) => !loses.includes(name)));
    this.#reachable = new Set(
      [...reachable, ...gains].filter((name) => ![...loses, ...makesUnreachable].includes(name)),
    );
    return this;
  }

  #quorum(): Quorum | null {
    const managers = this.#managers.size;
    const reachable = [...this.#managers].filter((name) => this.#reachable.has(name)).length;
    return managers === 0 ? null : { managers, reachable, needed: quorumOf(managers) };
  }
}

/** Executes a step. A partial failure that does not stop the plan is reported to `reportFailure`; an empty string is none. */
export type Action = (step: Step, reportFailure: (message: string) => void) => Promise<void>;
/** One action for each kind of step in a plan. */
export type Actions = Readonly<Partial<Record<Act, Action>>>;

/** A plan with one step, or with none if there is nothing to act on. */
export const stepOn = (act: Act, on: readonly string[], why: string): Step[] =>
  on.length === 0 ? [] : [{ do: act, on, why, before: null }];
