/** Launches one batch of an order. */
import type * as Sdk from '@aws-sdk/client-ec2';
import type { Pace } from '../../src/concurrency/clock.ts';
import { Attempts, type RetryPolicy } from '../../src/concurrency/retry.ts';
import type { Machine } from '../../src/machines/machine.ts';
import { type Created, type CreateOrder, unmade } from '../../src/provision/driver.ts';
import { explainRefusal } from './account-limits.ts';
import { Ec2Failure, type Ec2Region, nothingStarted } from './api.ts';
import { alternatives, type Batch, type Place, runInput, startInstances } from './launch.ts';
import type { Ec2Options } from './options.ts';
import type { Ec2Type } from './types.ts';

export interface Launcher {
  readonly region: Ec2Region;
  readonly place: Place;
  readonly options: Ec2Options;
  readonly pace: Pace;
  readonly retry: RetryPolicy | undefined;
  readonly types: () => Promise<readonly Ec2Type[]>;
  readonly machineOf: (instance: Sdk.Instance, names: readonly string[]) => Machine;
}

/**
 * Launches a whole batch. If EC2 starts fewer instances than requested, requests the rest again, elsewhere if the
 * configuration allows.
 */
export async function launchBatch(
  order: CreateOrder,
  batch: Batch,
  wanted: ReadonlySet<string>,
  launcher: Launcher,
  signal: AbortSignal,
): Promise<Created[]> {
  const { region, place, options, pace } = launcher;
  const attempts = new Attempts({ pace, policy: launcher.retry });
  const out: Created[] = [];
  let rest = batch;
  let batchSize = batch.names.length;
  const elsewhere = alternatives(batch.type ?? order.type, batch, options, place.fallbackZones);
  let choice = elsewhere.next().value as { type: string; zone: string | null };
  while (rest.names.length > 0) {
    try {
      const requested: Batch = { ...rest, zone: choice.zone, names: rest.names.slice(0, batchSize) };
      const instances = await startInstances(
        region,
        runInput(order, requested, choice.type, place, options),
        pace,
        signal,
      );
      const launched = instances.map((instance) => launcher.machineOf(instance, requested.names));
      // A retried call also returns machines that already exist or have since been terminated.
      const fresh = launched.filter((machine) => wanted.has(machine.name) && machine.status !== 'unknown');
      out.push(...fresh);
      const left = rest.names.filter((name) => wanted.has(name) && !fresh.some((machine) => machine.name === name));
      const isStuck = launched.length === 0 || left.length === rest.names.length;
      rest = { ...rest, names: left };
      if (isStuck) throw nothingStarted();
      attempts.renew();
    } catch (thrown) {
      if (!(thrown instanceof Ec2Failure) || thrown.failure.error.code === 'interrupted')
        throw thrown instanceof Ec2Failure ? thrown.failure.error : thrown;
      const { error } = thrown.failure;
      // A call that exceeds the quota fails entirely, so smaller calls use the remaining quota.
      if (error.code === 'driver_quota' && batchSize > 1) {
        batchSize = Math.ceil(batchSize / 2);
        continue;
      }
      const next = error.code === 'driver_capacity' ? elsewhere.next() : { done: true as const };
      if (next.done !== true) {
        choice = next.value;
        continue;
      }
      // The same client token returns the result of a lost call, so a retry is safe without a lookup.
      if (await attempts.another(error, signal)) continue;
      const launch = { order, region: region.name, options, types: launcher.types };
      const why = await explainRefusal(error, launch);
      return [...out, ...rest.names.filter((name) => wanted.has(name)).map((name) => unmade(name, why))];
    }
  }
  return out;
}
