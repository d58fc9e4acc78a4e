/** Fake managers that store one note and enforce the call's size limit. */
import * as v from 'valibot';

import type { Swarm } from '../../../src/swarm/client/swarm.ts';
import { JOURNAL_CALLS } from '../../../src/swarm-agent/protocol/journal-calls.ts';

/** `clock` is the leader's clock. */
export function notesInMemory(clock = { now: 0 }): Pick<Swarm, 'cluster'> {
  let text: string | null = null;
  const cluster = async (call: string, params: unknown) => {
    if (call === 'notes.write') ({ text } = v.parse(JOURNAL_CALLS[call].params, params));
    return { text, revision: 1, now: clock.now };
  };
  return { cluster } as never;
}
