import { expect, test } from 'vitest';

import { createAuthority } from '../../../src/certs/authority.ts';
import { DialContext } from '../../../src/swarm-agent/rpc/dial-context.ts';

test('reuses one TLS context for connections with the same identity and roots', () => {
  const [one, other] = [1, 2].map((serial) => createAuthority('a'.repeat(32), Date.now(), serial).certificate);
  const context = new DialContext();
  const first = context.of({ identity: null, roots: [one!] });
  expect(context.of({ identity: null, roots: [`${one}`] })).toBe(first);
  const next = context.of({ identity: null, roots: [one!, other!] });
  expect(next).not.toBe(first);
  expect(context.of({ identity: null, roots: [one!, other!] })).toBe(next);
  expect(context.of({ identity: null, roots: [other!] })).not.toBe(next);
});
