/** Opt-in automatic unlock after an engine restart. Managers hold the keys encrypted in their state and send none. */
import { randomUUID } from 'node:crypto';

import { asBeltError, BeltError, cmd } from '../../errors.ts';
import { type Clock, within } from '../../concurrency/clock.ts';
import type { RaftGroup } from '../member/group.ts';
import type { Log } from '../ports.ts';
import type { Change } from '../store/commands.ts';
import type { SealedText } from '../store/records.ts';
import type { Sealer } from '../store/sealer.ts';
import type { ReplicatedState } from '../store/state.ts';
import type { Engine } from './engine.ts';

const SETTING = 'engine.unlock-keys';
const PURPOSE = 'engine/unlock-keys';
/** Older keys are kept, because an engine that was offline during a key change is locked with the previous key. */
const KEYS_MAX = 4;
/** The poll interval, and the timeouts for engine calls, in ms. */
const TIMING = { pollMs: 3_000, callMs: 5_000, unlockMs: 60_000 } as const;

/** Whether the cluster stores Docker's unlock keys. */
export function storesUnlockKeys({ settings }: Pick<ReplicatedState['tables'], 'settings'>): boolean {
  return settings.has(SETTING);
}

export interface UnlockerOptions {
  readonly group: Pick<RaftGroup, 'state' | 'write' | 'read' | 'status'>;
  readonly sealer: Sealer;
  readonly engine: Engine;
  readonly clock: Clock;
  readonly log: Log;
}

export class EngineUnlocker {
  readonly #options: UnlockerOptions;
  readonly #stop = new AbortController();
  #cancel: () => void = () => undefined;
  #busy: Promise<void> = Promise.resolve();

  constructor(options: UnlockerOptions) {
    this.#options = options;
    if (options.engine.kind === 'docker') this.#schedule();
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    this.#cancel();
    await this.#busy;
  }

  /** Enables key storage and stores the current key, or deletes all stored keys. Runs on the leader. */
  async setKeyStorage(
    isEnabled: boolean,
    request: string,
  ): Promise<{ readonly changed: boolean; readonly locks: boolean }> {
    const { group, engine } = this.#options;
    if (engine.kind !== 'docker')
      throw new BeltError('refused', 'Autolock requires Docker Engine, which the managers do not run', {
        hint: cmd`belt swarm nodes`,
      });
    await group.read();
    const locks = (await engine.tokens(this.#within(TIMING.callMs))).autolock;
    if (isEnabled === storesUnlockKeys(group.state.tables)) return { changed: false, locks };
    const change: Change = isEnabled
      ? this.#encryptedChange(locks ? [await engine.unlockKey(this.#within(TIMING.callMs))] : [])
      : { type: 'setting.remove', key: SETTING };
    await group.write(request, change);
    return { changed: true, locks };
  }

  #encryptedChange(keys: readonly string[]): Change {
    const value = this.#options.sealer.seal(PURPOSE, JSON.stringify(keys.slice(0, KEYS_MAX)));
    return { type: 'setting.set', key: SETTING, value };
  }

  /** Returns the stored keys, newest first. Empty if key storage is disabled. */
  #keys(): string[] {
    const { group, sealer } = this.#options;
    const stored = group.state.tables.settings.get(SETTING)?.value;
    return stored === undefined ? [] : (JSON.parse(sealer.open(PURPOSE, stored as SealedText)) as string[]);
  }

  #schedule(): void {
    if (this.#stop.signal.aborted) return;
    this.#cancel = this.#options.clock.after(TIMING.pollMs, () => {
      this.#busy = this.#check()
        .catch((error: unknown) => this.#options.log(`autolock: ${asBeltError(error).message}`))
        .then(() => this.#schedule());
    });
  }

  async #check(): Promise<void> {
    const { group, engine } = this.#options;
    if (!storesUnlockKeys(group.state.tables)) return;
    const info = await engine.info(this.#within(TIMING.callMs));
    if (info?.swarm === 'locked') await this.#unlock();
    else if (info?.isManager === true && group.status().role === 'leader') await this.#storeCurrentKey();
  }

  async #unlock(): Promise<void> {
    const { engine, log } = this.#options;
    for (const key of this.#keys()) {
      try {
        await engine.unlock(key, this.#within(TIMING.unlockMs));
        return log('autolock: unlocked Docker Engine');
      } catch (error) {
        log(`autolock: ${asBeltError(error).message}`);
      }
    }
  }

  /** Stores the current key if a user has rotated it or enabled autolock. */
  async #storeCurrentKey(): Promise<void> {
    const { engine, group } = this.#options;
    const key = await engine.unlockKey(this.#within(TIMING.callMs));
    const keys = this.#keys();
    if (key !== '' && key !== keys[0]) await group.write(randomUUID(), this.#encryptedChange([key, ...keys]));
  }

  #within(ms: number): AbortSignal {
    return within(ms, this.#stop.signal);
  }
}
