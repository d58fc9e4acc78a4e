/** Collects validation errors, so that a command reports all of them at once. */
import { BeltError, isBeltError } from '../../errors.ts';
import { formatHint } from '../../hint.ts';
import { messageWithHint } from '../../machines/outcome-error.ts';
import type { Problem } from '../../provision/driver.ts';

export class ProblemCollector {
  readonly #found: BeltError[] = [];

  /** The result of `read`, or undefined if it throws a usage error, which is collected. */
  collect<T>(read: () => T): T | undefined {
    try {
      return read();
    } catch (error) {
      this.#record(error);
      return undefined;
    }
  }

  /** As {@link collect}, for an asynchronous function. */
  async collectAsync<T>(read: () => Promise<T>): Promise<T | undefined> {
    try {
      return await read();
    } catch (error) {
      this.#record(error);
      return undefined;
    }
  }

  /** Collects the problems that a driver found in its configuration. */
  add(driver: string, problems: readonly Problem[]): void {
    for (const { key, message, hint, slip } of problems)
      this.#found.push(
        new BeltError('config', `${driver}: ${key === null ? '' : `${key}: `}${message}`, {
          hint,
          slip,
        }),
      );
  }

  /** Throws a single error unchanged, or several as one list with the code of the first. */
  throwAll(): void {
    const [first, ...more] = this.#found;
    if (first === undefined) return;
    if (more.length === 0) throw first;
    const lines = this.#found.map(({ message, hint }) => messageWithHint(message, hint).replaceAll('\n', '\n    '));
    throw new BeltError(
      first.code,
      `Found ${this.#found.length} problems. Nothing was changed.\n${lines.map((line) => `  ${line}`).join('\n')}`,
      // The list already has the text of each hint.
      { hint: first.hint?.commands && { ...first.hint, text: undefined } },
    );
  }

  #record(error: unknown): void {
    if (!isBeltError(error) || (error.code !== 'usage' && error.code !== 'config' && error.exit !== 2)) throw error;
    // Several groups may report the same problem.
    if (!this.#found.some(({ message }) => message === error.message)) this.#found.push(error);
  }
}

/** Drops the advice to change the cluster's default image, which has no effect on the image of a flag or a group. */
export function forExplicitImage(problem: Problem): Problem {
  const changesDefault = formatHint(problem.hint ?? '').startsWith('belt cluster update image=');
  return changesDefault ? { ...problem, hint: undefined } : problem;
}
