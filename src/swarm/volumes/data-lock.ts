/** The lock that backups, moves and restores take on a node's data (templates/volumes/hold.sh). */
import { createInterface } from 'node:readline';

import { untilAborted } from '../../concurrency/clock.ts';
import { BeltError } from '../../errors.ts';
import { renderShell } from '../../files/template.ts';
import type { NodeVolumes, VolumeCall } from './node-volumes.ts';

/** The node unpauses the containers and releases the lock if it hears nothing for several times as long, ms. */
const HEARTBEAT_MS = 3_000;

export class DataLock implements AsyncDisposable {
  readonly #names: readonly string[];
  readonly #call: VolumeCall;
  readonly #waiting: ((line: string) => void)[] = [];
  readonly #heartbeat: NodeJS.Timeout;

  private constructor(names: readonly string[], call: VolumeCall) {
    [this.#names, this.#call] = [names, call];
    createInterface({ input: call.stream.stdout })
      .on('line', (line) => this.#waiting.shift()?.(line))
      .on('error', () => undefined);
    this.#heartbeat = setInterval(() => call.stream.stdin.write('\n'), HEARTBEAT_MS);
  }

  /** `names` are volumes or paths. Throws `locked` if another operation keeps one of them for two minutes. */
  static async take(node: NodeVolumes, names: readonly string[]): Promise<DataLock> {
    // A fixed order prevents deadlocks.
    const sorted = [...new Set(names)].toSorted();
    const call = await node.start(`lock ${sorted.join(', ')}`, ['hold', ...sorted], {
      script: renderShell('volumes/hold.sh'),
    });
    await call.ready;
    return new DataLock(sorted, call);
  }

  /** Sets the moment from which changes count. */
  async mark(): Promise<void> {
    await this.#request('mark');
  }

  /** The kB in changed files, by name. Unchanged data is left out. */
  async changes(): Promise<Map<string, number>> {
    return this.#changesIn(await this.#request('changes'));
  }

  /** Pauses the containers, and then returns the {@link changes}. */
  async pause(): Promise<Map<string, number>> {
    return this.#changesIn(await this.#request('pause'));
  }

  /** Unpauses the containers. Returns false if another container has started to use the data meanwhile. */
  async resume(): Promise<boolean> {
    return (await this.#request('resume')) === 'still';
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#heartbeat);
    this.#call.stream.stdin.end();
    // A node that has stopped responding releases the lock by itself.
    await untilAborted(this.#call.done, AbortSignal.timeout(HEARTBEAT_MS)).catch(() => this.#call.stream.close());
  }

  #changesIn(line: string): Map<string, number> {
    const sizes = line.split(' ');
    return new Map(this.#names.flatMap((name, at) => (sizes[at] === '-1' ? [] : [[name, Number(sizes[at]) || 0]])));
  }

  #request(word: string): Promise<string> {
    const answer = new Promise<string>((resolve) => this.#waiting.push(resolve));
    this.#call.stream.stdin.write(`${word}\n`);
    const lost = (): never => {
      throw new BeltError('timeout', `The lock of ${this.#names.join(', ')} expired`, { hint: { rerun: true } });
    };
    return Promise.race([answer, this.#call.done.then(lost)]);
  }
}
