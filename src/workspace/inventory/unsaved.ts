/** What a command has learned about machines but has not stored, because its folder is locked or read-only. */
import type { BeltError } from '../../errors.ts';
import type { ClusterState } from '../../state/state.ts';

type Edit = (state: ClusterState) => void;

/** A command that runs for days in a read-only folder keeps only the last edits, and learns the rest again. */
const EDITS_MAX = 100;

export class UnsavedChanges {
  /** The command has changed an access setting, which the backup destination has yet to learn. */
  hasAccessChange = false;
  /** The command has begun to change the cluster, so it has only finished once the store knows the result. */
  hasChangedCluster = false;
  /** Why the command runs without the cluster's store, or with one that would mislead a new checkout. */
  unusableStore: BeltError | undefined;
  readonly #edits = new Map<string, Edit[]>();
  #views = new WeakMap<ClusterState, ClusterState>();

  add(folder: string, edit: Edit): void {
    this.#edits.set(folder, [...(this.#edits.get(folder) ?? []), edit].slice(-EDITS_MAX));
    this.#views = new WeakMap();
  }

  has(folder: string): boolean {
    return this.#edits.has(folder);
  }

  clear(folder: string): void {
    this.#edits.delete(folder);
  }

  /** The stored state with the edits applied to a copy. */
  over(folder: string, stored: ClusterState): ClusterState {
    const edits = this.#edits.get(folder);
    if (edits === undefined) return stored;
    const known = this.#views.get(stored);
    if (known !== undefined) return known;

    const view = structuredClone(stored);
    for (const edit of edits) edit(view);
    this.#views.set(stored, view);
    return view;
  }
}
