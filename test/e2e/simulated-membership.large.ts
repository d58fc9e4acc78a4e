/** Compares the lifecycle simulator's model of Docker's membership with real engines. No agent takes part. */
import { isDeepStrictEqual } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';

import { pollUntil } from '../../src/concurrency/poll.ts';
import { HandMadeSwarm } from './hand-made-swarm.ts';
import { HOSTS, learnId, STEPS, simulateSteps, summarize } from './membership-steps.ts';
import { skipReason } from './stage.ts';

/** Without a quorum, Docker takes 20 s for each answer. */
const SETTLE = { forMs: 100_000, everyMs: 1_000 };
const INFO = `if systemctl is-active -q docker; then docker info -f '{{json .Swarm}}' 2>/dev/null || :; fi`;
const NODES = 'if ids=$(docker node ls -q 2>/dev/null); then docker node inspect $ids || :; fi';

const parse = (text) => JSON.parse(text || 'null');

test.skipIf(skipReason !== null)('real engines accept, refuse and report what simulated ones do', async () => {
  const expected = await simulateSteps();
  const swarm = new HandMadeSwarm(HOSTS);
  onTestFinished(() => swarm.close());
  await swarm.createHosts();

  const ids = {};
  const variables = { FIRST: swarm.addresses.one };
  const observe = async () => {
    const [swarms, nodes] = await Promise.all([swarm.onAll(INFO), swarm.on('one', NODES)]);
    for (const [at, host] of HOSTS.entries()) learnId(ids, host, parse(swarms[at])?.NodeID);
    return summarize(ids, swarms.map(parse), parse(nodes));
  };

  for (const [at, [name, { host, script }]] of STEPS.entries()) {
    const assignments = Object.entries({ ...variables, ...ids }).map(([key, value]) => `${key}=${value}\n`);
    const output = await swarm.on(host, `${assignments.join('')}(${script}) 2>&1 && echo accepted || :`);
    expect.soft(output.endsWith('accepted'), `${name}: ${output}`).toBe(expected[at].accepted);

    // One run shows every difference.
    const isExpected = (state) => isDeepStrictEqual(state, expected[at].state);
    const state = await pollUntil(observe, isExpected, SETTLE, new AbortController().signal);
    expect.soft(state, name).toEqual(expected[at].state);
    variables.TOKEN ??= await swarm.on('one', 'docker swarm join-token -q worker');
  }
});
