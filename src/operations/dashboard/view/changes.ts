/** The problems and elections that the dashboard has seen. Pure. */
import type { Change, Problem } from '../model.ts';
import { mergeNodes, type OwnProblem } from './node-problems.ts';

const CHANGES_MAX = 30;
const TITLES_MAX = 3;

export interface Sighting {
  /** One for each node, and without the page's limits. */
  readonly problems: readonly OwnProblem[];
  /** Whether a problem that is missing has ended. Otherwise it is merely unobservable. */
  readonly isGone: (problem: Problem) => boolean;
  readonly leader: string | null;
}

export class ChangeLog {
  #changes: readonly Change[] = [];
  /** Each unresolved problem and its last few titles, by ID. A problem that alternates between them is logged once. */
  readonly #open = new Map<string, { readonly problem: OwnProblem; readonly titles: readonly string[] }>();
  #leader: string | null = null;

  /** Returns all changes, the newest first. */
  record({ problems, isGone, leader }: Sighting, at: number): readonly Change[] {
    const begun = problems.filter(
      ({ id, severity, title }) => severity !== 'notice' && !this.#open.get(id)?.titles.includes(title),
    );
    for (const problem of begun) {
      const titles = [problem.title, ...(this.#open.get(problem.id)?.titles ?? [])].slice(0, TITLES_MAX);
      this.#open.set(problem.id, { problem, titles });
    }

    const current = new Set(problems.map(({ id }) => id));
    const open = [...this.#open.values()].map(({ problem }) => problem);
    const ended = open.filter((problem) => !current.has(problem.id) && isGone(problem));
    for (const { id } of ended) this.#open.delete(id);

    const changes: Change[] = [
      ...mergeNodes(begun).map(({ severity, title }) => ({ at, severity, text: title })),
      ...mergeNodes(ended).map(({ title }): Change => ({ at, severity: 'resolved', text: title })),
    ];
    if (this.#leader !== null && leader !== null && leader !== this.#leader)
      changes.push({ at, severity: 'notice', text: `${leader} became the leader` });
    this.#leader = leader ?? this.#leader;
    this.#changes = [...changes, ...this.#changes].slice(0, CHANGES_MAX);
    return this.#changes;
  }
}
