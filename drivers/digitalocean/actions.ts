/** Follows droplet actions. The API accepts an action at once and reports a failure only in the action's status. */
import { BeltError } from '../../src/errors.ts';
import type { Droplet } from './responses.ts';
import type { DigitalOceanApi } from './api.ts';

/** Status calls per poll. One call per droplet would exhaust the rate limit on a large cluster. */
const CHECKS_MAX = 10;

/** The actions that one power or resize operation has started. */
export class Actions {
  readonly #api: DigitalOceanApi;
  readonly #signal: AbortSignal;
  /** By droplet id, the least recently checked first. */
  readonly #pending = new Map<number, number>();
  readonly #running = new Set<number>();
  readonly #failed = new Map<number, string>();

  constructor(api: DigitalOceanApi, signal: AbortSignal) {
    this.#api = api;
    this.#signal = signal;
  }

  async start(id: string, type: string, more: object = {}): Promise<void> {
    for (const action of await this.#api.act(id, type, more, this.#signal))
      this.#pending.set(action.resource_id, action.id);
  }

  async startByTag(tag: string, type: string): Promise<void> {
    for (const action of await this.#api.actByTag(tag, type, this.#signal))
      this.#pending.set(action.resource_id, action.id);
  }

  /** Reads the status of actions on unlocked droplets whose outcome `isDone` cannot tell from the list. */
  async check(droplets: ReadonlyMap<string, Droplet>, isDone: (droplet: Droplet) => boolean): Promise<void> {
    const open = [...this.#pending].filter(([id]) => {
      const droplet = droplets.get(String(id));
      if (droplet === undefined || droplet.locked) return false;
      if (isDone(droplet)) this.#running.delete(id);
      return !isDone(droplet);
    });
    for (const [id, actionId] of open.slice(0, CHECKS_MAX)) {
      const action = await this.#api.action(id, actionId, this.#signal);
      this.#pending.delete(id);
      this.#running.delete(id);
      // A shutdown that fails is followed by a power-off.
      if (action?.status === 'errored' && action.type !== 'shutdown') this.#failed.set(id, action.type);
      if (action?.status !== 'in-progress') continue;
      this.#pending.set(id, actionId);
      this.#running.add(id);
    }
  }

  readonly isBusy = ({ id, locked }: Droplet): boolean => locked || this.#running.has(id);

  readonly failure = ({ id }: Droplet): BeltError | null => {
    const type = this.#failed.get(id);
    if (type === undefined) return null;
    return new BeltError('driver', `DigitalOcean reports that the ${type} action failed`, {
      hint: { rerun: true },
    });
  };
}
