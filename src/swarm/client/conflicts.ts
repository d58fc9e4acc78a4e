/** Docker rejects an update if the object has changed since it was read. Swarm itself changes nodes and services. */
import { isBeltError } from '../../errors.ts';
import { OUTDATED } from './engine-call.ts';

const ATTEMPTS = 5;

/** Repeats `update`, which reads an object and writes it back, until no other write comes in between. */
export async function retryConflicts<T>(update: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await update();
    } catch (error) {
      if (!isBeltError(error, 'engine') || error.reason !== OUTDATED || attempt >= ATTEMPTS) throw error;
    }
  }
}
