/** Answers that a command has just received, so that its guards and its operation do not request them again. */
import type { Sweep } from '../../planning/machines/fleet.ts';

interface Answers {
  /** The clouds' complete lists, from the start of the command. */
  readonly lists: Sweep[];
  /** Every machine was asked for its managers. */
  readonly searched: true;
  /** The machines that this folder has contacted reported no managers. */
  readonly noSwarm: true;
  /** A request has waited in vain for Docker's managers to elect a leader. */
  readonly noDockerLeader: true;
}

interface Asker {
  readonly clusterName: string;
  readonly ports: { readonly now: () => number };
}

const VALID_MS = 15_000;

export class RecentAnswers {
  readonly #answers = new Map<string, { readonly value: unknown; readonly at: number }>();

  get<Kind extends keyof Answers>({ clusterName, ports }: Asker, kind: Kind): Answers[Kind] | undefined {
    const answer = this.#answers.get(`${kind} ${clusterName}`);
    return answer !== undefined && ports.now() - answer.at < VALID_MS ? (answer.value as Answers[Kind]) : undefined;
  }

  set<Kind extends keyof Answers>({ clusterName, ports }: Asker, kind: Kind, value: Answers[Kind]): void {
    this.#answers.set(`${kind} ${clusterName}`, { value, at: ports.now() });
  }

  /** Call before the command changes anything. */
  clear(): void {
    this.#answers.clear();
  }
}
