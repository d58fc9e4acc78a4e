/** Chooses the manager that a worker tries next while it searches for the leader. */
import type { Random } from '../../concurrency/clock.ts';
import { BeltError } from '../../errors.ts';
import type { ManagerAddress } from '../../schemas/shapes.ts';

export class LeaderSearch {
  readonly #managers: () => readonly ManagerAddress[];
  readonly #random: Random;
  /** Managers of this round that were not tried yet. */
  #toTry: ManagerAddress[] = [];
  /** Rounds begun since the last session. */
  #rounds = 0;
  /** Tried first in the next round. */
  #preferred: ManagerAddress | null;
  /** The manager whose session broke: it may be off, and is tried last. */
  #lost: string | null = null;
  /** The round in which a named leader was tried. */
  #followed = -1;

  /** `managers` returns all known managers. `leader` comes from the join response. */
  constructor(managers: () => readonly ManagerAddress[], random: Random, leader: ManagerAddress | null) {
    this.#managers = managers;
    this.#random = random;
    this.#preferred = leader;
  }

  get rounds(): number {
    return this.#rounds;
  }

  /** All known managers, and the leader that they named, have been tried. */
  get isRoundOver(): boolean {
    return this.#toTry.length === 0;
  }

  /** Returns the next known manager. Each round is in random order, except for the last manager. */
  next(): ManagerAddress {
    if (this.#toTry.length === 0) {
      this.#rounds += 1;
      this.#toTry = this.#managers()
        .map((manager) => ({ manager, at: this.#random() + (manager.id === this.#lost ? 1 : 0) }))
        .sort((a, b) => a.at - b.at)
        .map(({ manager }) => manager);
      if (this.#preferred !== null) this.#tryFirst(this.#preferred);
      this.#preferred = null;
    }
    const chosen = this.#toTry.shift();
    if (chosen === undefined) throw new BeltError('unreachable', 'No manager is known');
    return chosen;
  }

  /** A manager named another as leader: that one is tried next, once a round. */
  follow(leader: ManagerAddress): void {
    if (this.#followed === this.#rounds) return;
    this.#followed = this.#rounds;
    this.#tryFirst(leader);
  }

  /** Starts the next round with the successor that the previous leader named. */
  prefer(manager: ManagerAddress | null): void {
    this.#preferred = manager;
  }

  /** The session is established. */
  onConnected(): void {
    this.#rounds = 0;
    this.#toTry = [];
  }

  /** The session broke. */
  onSessionLost(manager: ManagerAddress): void {
    this.#lost = manager.id;
  }

  /** Resumes the search at this round after a failed session, so that the backoff keeps growing. */
  resume(rounds: number): void {
    this.#rounds = rounds;
  }

  /** Restarts with the currently known managers, without waiting for the previous ones to fail. */
  restart(): void {
    this.#toTry = [];
  }

  #tryFirst(manager: ManagerAddress): void {
    this.#toTry = [manager, ...this.#toTry.filter(({ id }) => id !== manager.id)];
  }
}
