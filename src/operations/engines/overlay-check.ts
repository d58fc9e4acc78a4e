/** Finds overlay networks that Docker has accepted, but has failed to allocate. */
import * as v from 'valibot';

import { cmd } from '../../hint.ts';
import { type Problem, warning } from '../../planning/problems/problem.ts';
import { readList } from '../../swarm/stacks/read-stack.ts';
import type { ProblemCheck } from '../../workspace/problem-check.ts';
import { readServices } from './read-diagnosis.ts';

const Network = v.object({ Name: v.string(), Scope: v.optional(v.string()), Driver: v.optional(v.string()) });

function describe(name: string): Problem {
  const message = `Network ${name} is unusable, because Docker has not allocated it. Recreate it with a subnet that no other network has`;
  return { ...warning(`overlay/${name}`, message, cmd`belt docker network rm ${name}`), severity: 'notice' };
}

export const OVERLAY_CHECK: ProblemCheck = {
  scopes: ['overlay'],
  isThorough: true,
  async run({ swarm, read }) {
    if (!Array.isArray(await read(readServices))) return { problems: [], unknown: ['overlay'] };

    // Docker lists the driver of a swarm's network only after the allocation.
    const networks = await readList(swarm, '/networks', Network);
    const unusable = networks.filter(({ Scope, Driver }) => Scope === 'swarm' && Driver === '');
    return { problems: unusable.map(({ Name }) => describe(Name)) };
  },
};
