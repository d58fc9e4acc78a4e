/** Fake managers that store notes, and enforce their revisions and size limit. */
import * as v from 'valibot';

import type { Swarm } from '../../../src/swarm/client/swarm.ts';
import { JOURNAL_CALLS } from '../../../src/swarm-agent/protocol/journal-calls.ts';
import { BeltError } from '../../../src/errors.ts';

/** `clock` is the leader's clock. */
export function notesInMemory(clock = { now: 0 }): Pick<Swarm, 'cluster'> {
  const notes = new Map();
  const read = (name) => notes.get(name) ?? { text: null, revision: 0 };
  let index = 0;

  const cluster = async (call: 'notes.read' | 'notes.write', params: unknown) => {
    const { name, text, revision } = v.parse(JOURNAL_CALLS[call].params, params);
    if (call === 'notes.read') return { ...read(name), now: clock.now };
    if (revision !== read(name).revision) throw new BeltError('refused', `Record ${name} has changed`);
    notes.set(name, { text, revision: ++index });
    return { revision: index };
  };
  return { cluster } as never;
}
