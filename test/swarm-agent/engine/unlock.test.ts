/** Managers unlock their own engines if the cluster stores Docker's autolock keys. */
import { afterEach, beforeEach, describe, expect, test } from 'vitest';

import { EngineUnlocker, storesUnlockKeys } from '../../../src/swarm-agent/engine/unlock.ts';
import { command, type Change } from '../../../src/swarm-agent/store/commands.ts';
import { createSealer, newSealingKey } from '../../../src/swarm-agent/store/sealer.ts';
import { ReplicatedState } from '../../../src/swarm-agent/store/state.ts';
import { ManualClock } from '../../clock.ts';
import { EngineWorld, type FakeEngine } from '../../fakes/engine-swarm.ts';

const state = new ReplicatedState();
const simulation = new EngineWorld();
const time = new ManualClock();
let engine: FakeEngine;
let unlocker: EngineUnlocker;
let index = 1;
const logs: string[] = [];

const write = (id: string, change: Change): Promise<number> => {
  state.apply(index, command(id, time.now(), change));
  index += 1;
  return Promise.resolve(index);
};

beforeEach(async () => {
  engine = simulation.engine('m0');
  await engine.init({ advertise: 'm0', availability: 'active', forceNew: false });
  engine.swarm!.autolock = true;
  engine.swarm!.unlockKey = 'first';
  unlocker = new EngineUnlocker({
    group: { state, write, read: () => Promise.resolve(), status: () => ({ role: 'leader' }) } as never,
    sealer: createSealer(newSealingKey()),
    engine,
    clock: time,
    log: (line) => logs.push(line),
  });
});
afterEach(() => unlocker.stop());

async function restart(key: string): Promise<void> {
  engine.lockedWith = key;
  engine.locked = true;
  await time.pass(10_000);
}

describe('autolock', () => {
  test('unlocks only while keys are stored, follows a key rotation, and still tries the previous key', async () => {
    await restart('first');
    expect(engine.locked).toBe(true);
    engine.locked = false;
    expect(await unlocker.setKeyStorage(true, 'keep')).toEqual({ changed: true, locks: true });
    expect(await unlocker.setKeyStorage(true, 'again')).toEqual({ changed: false, locks: true });
    expect(storesUnlockKeys(state.tables)).toBe(true);
    expect([...state.tables.settings.values()].map(({ value }) => value).join()).not.toContain('first');
    await restart('first');
    expect(engine.locked).toBe(false);
    engine.swarm!.unlockKey = 'second';
    await time.pass(10_000);
    await restart('second');
    expect(engine.locked).toBe(false);
    // The engine was off during the key rotation.
    await restart('first');
    expect(engine.locked).toBe(false);
    expect(await unlocker.setKeyStorage(false, 'forget')).toEqual({ changed: true, locks: true });
    await restart('second');
    expect(engine.locked).toBe(true);
    expect(logs.join()).not.toMatch(/first|second/);
  });
});
