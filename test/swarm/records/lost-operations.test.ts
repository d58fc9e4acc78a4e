import { expect, test } from 'vitest';

import { endLostOperations, unfinishedIn } from '../../../src/swarm/records/unfinished.ts';

const NOW = Date.parse('2030-01-02T12:00:00Z');
const begun = (action, subject, intendedAt = '2030-01-02T11:00:00Z') => ({
  action,
  subject,
  intendedAt,
  state: 'begun',
  why: '',
});

/** A swarm that only has a journal. */
function swarmWith(entries) {
  const journal = [...entries];
  const cluster = async (call, request) => {
    if (call === 'journal.begin') journal.unshift({ ...request, intendedAt: new Date(NOW).toISOString() });
    if (call === 'journal.end') Object.assign(journal[0], request);
    return { entries: journal };
  };
  return { journal, cluster };
}

test('a restore ends the operations whose nodes are all gone, and a rerun ends no later one', async () => {
  const saved = [begun('network migrate mesh', 'vps[1:2]'), begun('swarm upgrade', 'vps[2:3]')];
  const swarm = swarmWith(saved);
  const restore = async () => {
    await endLostOperations(swarm, saved, { survivors: ['vps3'], now: NOW });
    return unfinishedIn(swarm.journal, NOW).map(({ action }) => action);
  };
  expect(await restore()).toEqual(['swarm upgrade']);

  swarm.journal.unshift(begun('network migrate mesh', 'vps[1:2]', '2030-01-02T11:59:00Z'));
  expect(await restore()).toEqual(['network migrate mesh', 'swarm upgrade']);
});
