import { expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { neverReported } from '../../../src/swarm/volumes/read-data.ts';

const answer = async () => ({ reports: [{ name: 'db1', at: 1, items: [], omitted: 0 }] });
const fail = (code) => () => Promise.reject(new BeltError(code, 'failed'));

test.each([
  ['one manager answers', { mg0: fail('timeout'), mg1: answer }, ['web1']],
  ['every manager times out', { mg0: fail('timeout'), mg1: fail('timeout') }, []],
  ['no manager is reachable', {}, []],
])('machines that are known to have no report when %s', async (_what, managers, expected) => {
  const swarm = {
    survey: async () => ({ reachable: Object.keys(managers) }),
    node: (name) => managers[name](),
    machine: () => undefined,
  };
  expect(await neverReported(swarm, ['db1', 'web1'], new AbortController().signal)).toEqual(expected);
});
