import { expect, test } from 'vitest';

import { blockedFlowAdvice } from '../../../src/operations/network/blocked-flows.ts';

test('a cause that belt cannot determine is printed as unknown', () => {
  expect(blockedFlowAdvice([{ verdict: { closedBy: 'not known' } }], [])).toEqual([
    expect.stringMatching(/^unknown: /),
  ]);
});
