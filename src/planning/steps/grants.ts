/**
 * Consent to irreversible acts. A confirmed plan grants a list of acts, each on an ID. The code that performs an act
 * calls `require()`, so a caller that forgets to ask fails before anything is lost.
 */
import { BeltError, cmd } from '../../errors.ts';
import { incarnationOf, type MachineIdentity } from '../../machines/identity.ts';
import { type Machine, machineKey } from '../../machines/machine.ts';

/** The kinds of acts that cannot be undone, each with the words that describe it. */
const VERBS = {
  destroy_machine: 'destroy machine',
  destroy_disk: 'delete disk',
  erase_state: 'erase the Swarm state and identity of',
  overwrite_volume: 'overwrite volume',
  delete_volume: 'delete volume',
  delete_backup: 'delete backup',
} as const;

export type ActKind = keyof typeof VERBS;

export interface IrreversibleAct {
  readonly kind: ActKind;
  /** Identifies the object. An object that later gets the same name has another ID. */
  readonly id: string;
  /** The creation time, if the cloud reuses the ID (machines/identity.ts). */
  readonly incarnation?: number | null;
  /** The name that the operator knows. It is only displayed. */
  readonly name: string;
}

/**
 * Why an act is allowed.
 *
 * - `confirmed`: a prompt named it, and the operator or `--yes` agreed.
 * - `requested`: a flag, option, schedule or earlier confirmed command requests it.
 * - `policy`: the declaration that the controller or `belt keep` enforces requires it.
 * - `own`: this command created the object.
 */
export type GrantSource = 'confirmed' | 'requested' | 'policy' | 'own';

type NamedMachine = MachineIdentity & Pick<Machine, 'name'>;

export const destroyMachine = (machine: NamedMachine): IrreversibleAct => ({
  kind: 'destroy_machine',
  id: machineKey(machine),
  incarnation: incarnationOf(machine),
  name: machine.name,
});

export const eraseState = (machine: NamedMachine): IrreversibleAct => ({
  ...destroyMachine(machine),
  kind: 'erase_state',
});

/** The acts that an error lists in full. */
const LISTED_MAX = 5;

export function describeActs(acts: readonly IrreversibleAct[]): string {
  const listed = acts
    .slice(0, LISTED_MAX)
    .map(({ kind, id, name }) => (id === name ? `${VERBS[kind]} ${id}` : `${VERBS[kind]} ${name} (${id})`));
  const more = acts.length > LISTED_MAX ? `, and ${acts.length - LISTED_MAX} more` : '';
  return listed.join(', ') + more;
}

/** The acts that one command may perform. */
export class Grants {
  readonly #granted = new Map<string, { readonly source: GrantSource; readonly incarnation: number | null }>();

  add(acts: Iterable<IrreversibleAct>, source: GrantSource): void {
    for (const { kind, id, incarnation = null } of acts) this.#granted.set(`${kind} ${id}`, { source, incarnation });
  }

  /** Returns why the act is allowed, or null if it is not. Destroying a machine includes erasing its state. */
  sourceOf(act: IrreversibleAct): GrantSource | null {
    const { kind, id, incarnation = null } = act;
    const granted = this.#granted.get(`${kind} ${id}`);
    const isSame = incarnation === null || granted?.incarnation === null || granted?.incarnation === incarnation;
    if (granted !== undefined && isSame) return granted.source;

    return kind === 'erase_state' ? this.sourceOf({ ...act, kind: 'destroy_machine' }) : null;
  }

  missing(acts: readonly IrreversibleAct[]): IrreversibleAct[] {
    return acts.filter((act) => this.sourceOf(act) === null);
  }

  /** Throws `protected` unless every act is granted. */
  require(acts: readonly IrreversibleAct[]): void {
    const missing = this.missing(acts);
    if (missing.length === 0) return;

    throw new BeltError('protected', `Stopped before a step that no confirmed plan named: ${describeActs(missing)}`, {
      hint: { commands: [cmd`belt status`], text: 'The cluster may have changed since the confirmation.', rerun: true },
    });
  }
}
