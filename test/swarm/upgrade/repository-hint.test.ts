import { expect, test } from 'vitest';

import { BeltError } from '../../../src/errors.ts';
import { repositoryHint } from '../../../src/swarm/upgrade/system-packages.ts';
import { resolveError } from '../../../src/workspace/hints/resolve-error.ts';

test('an upgrade whose mirror is unreachable suggests its own dry run', () => {
  const error = new BeltError('remote_command', 'Failed to check', { hint: repositoryHint({ name: 'w1' }) });
  const typed = { args: ['swarm', 'upgrade', '--os'], path: 'swarm upgrade' };
  expect(resolveError(error, { cwd: '/nowhere', env: {} }, typed).next).toBe('belt swarm upgrade --os w1 --dry-run');
});
