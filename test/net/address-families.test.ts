/** Connections by name give a distant address time to answer. */
import { getDefaultAutoSelectFamilyAttemptTimeout } from 'node:net';
import { expect, test } from 'vitest';

import { httpAgents } from '../../src/http/proxy.ts';

test.each([{}, { ALL_PROXY: 'http://127.0.0.1:1' }])('an agent waits for each address, with %j', (env) => {
  const { http } = httpAgents('http://api.example.com', env);
  const { autoSelectFamilyAttemptTimeout } = { ...http.options, ...http.connectOpts };
  expect(autoSelectFamilyAttemptTimeout).toBeGreaterThan(1_000);
  expect(getDefaultAutoSelectFamilyAttemptTimeout(), 'the default of the importing program').toBeLessThan(1_000);
});
