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
  delete_snapshot: 'delete snapshot',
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
  /** `protected` does not cover the object, because belt can rebuild it, or its cloud no longer lists it. */
  readonly isDisposable?: boolean;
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

interface CloudObject {
  readonly driver: string;
  readonly id: string;
  readonly name?: string;
}

export const destroyDisk = (disk: CloudObject): IrreversibleAct => ({
  kind: 'destroy_disk',
  id: machineKey(disk),
  name: disk.name ?? disk.id,
});

export const deleteSnapshot = (snapshot: CloudObject): IrreversibleAct => ({
  ...destroyDisk(snapshot),
  kind: 'delete_snapshot',
});

/** `source` is the name of a volume, or the path of a bind mount. */
export const deleteVolume = (machine: NamedMachine, source: string): IrreversibleAct => ({
  kind: 'delete_volume',
  id: `${machineKey(machine)} ${source}`,
  incarnation: incarnationOf(machine),
  name: `${source} on ${machine.name}`,
});

export const overwriteVolume = (machine: NamedMachine, source: string): IrreversibleAct => ({
  ...deleteVolume(machine, source),
  kind: 'overwrite_volume',
});

/** `id` is the ID of a backup, or the location of a backup file. */
export const deleteBackup = (id: string): IrreversibleAct => ({ kind: 'delete_backup', id, name: id });

export const disposable = (act: IrreversibleAct): IrreversibleAct => ({ ...act, isDisposable: true });

/** The acts that an error lists in full. */
const LISTED_MAX = 5;

export function describeActs(acts: readonly IrreversibleAct[]): string {
  const listed = acts
    .slice(0, LISTED_MAX)
    .map(({ kind, id, name }) => (id === name ? `${VERBS[kind]} ${id}` : `${VERBS[kind]} ${name} (${id})`));
  const more = acts.length > LISTED_MAX ? `, and ${acts.length - LISTED_MAX} more` : '';
  return listed.join(', ') + more;
}

interface Granted {
  readonly act: IrreversibleAct;
  readonly source: GrantSource;
}

/** The acts that one command, or one check of the controller, may perform. */
export class Grants {
  readonly #granted = new Map<string, Granted>();
  readonly #operations = new Set<string>();

  /** Grants the operations that a confirmed plan consists of, by the codes of their own questions. */
  addOperations(codes: Iterable<string>): void {
    for (const code of codes) this.#operations.add(code);
  }

  /** Whether a confirmed plan has named this operation and each of its acts, so that it need not ask. */
  covers(code: string, acts: readonly IrreversibleAct[]): boolean {
    return this.#operations.has(code) && this.missing(acts).length === 0;
  }

  add(acts: Iterable<IrreversibleAct>, source: GrantSource): void {
    for (const act of acts)
      if (this.sourceOf(act) !== 'own') this.#granted.set(`${act.kind} ${act.id}`, { act, source });
  }

  /** Destroying a machine includes erasing its state. */
  #find(act: IrreversibleAct): Granted | null {
    const granted = this.#granted.get(`${act.kind} ${act.id}`);
    const wanted = act.incarnation ?? null;
    const given = granted?.act.incarnation ?? null;
    if (granted !== undefined && (wanted === null || given === null || wanted === given)) return granted;

    return act.kind === 'erase_state' ? this.#find({ ...act, kind: 'destroy_machine' }) : null;
  }

  /** Returns why the act is allowed, or null if it is not. */
  sourceOf(act: IrreversibleAct): GrantSource | null {
    return this.#find(act)?.source ?? null;
  }

  /** Whether `protected` forbids the act. A command may always clean up what it created. */
  isProtectable(act: IrreversibleAct): boolean {
    const granted = this.#find(act);
    return granted?.source !== 'own' && !(act.isDisposable ?? granted?.act.isDisposable);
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
