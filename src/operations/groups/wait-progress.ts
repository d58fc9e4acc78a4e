/** Shows consecutive waits as one task. A task per poll would be too short to appear, or would flood the output. */
import type { Report } from '../../machines/progress.ts';
import type { TaskCode } from '../../workspace/listener.ts';
import type { Workspace } from '../../workspace/workspace.ts';

interface Task {
  readonly title: string;
  readonly report: Report;
  readonly ended: PromiseWithResolvers<void>;
  readonly running: Promise<void>;
}

export class WaitProgress implements AsyncDisposable {
  readonly #ws: Pick<Workspace, 'during'>;
  #task: Task | null = null;

  constructor(ws: Pick<Workspace, 'during'>) {
    this.#ws = ws;
  }

  /** Continues the current task if it has this title, and replaces it otherwise. */
  async show(code: TaskCode, title: string): Promise<Report> {
    if (this.#task?.title === title) return this.#task.report;
    await this.end();
    const started = Promise.withResolvers<Report>();
    const ended = Promise.withResolvers<void>();
    // The task has no total, because it would count as complete when the wait ends.
    const running = this.#ws.during(code, title, null, (report) => {
      started.resolve(report);
      return ended.promise;
    });
    running.catch(started.reject);
    this.#task = { title, report: await started.promise, ended, running };
    return this.#task.report;
  }

  async end(): Promise<void> {
    const task = this.#task;
    this.#task = null;
    task?.ended.resolve();
    await task?.running;
  }

  /** Ends the current task as failed. The caller reports the error. */
  async fail(error: unknown): Promise<void> {
    this.#task?.ended.reject(error);
    await this.end().catch(() => undefined);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.end();
  }
}
