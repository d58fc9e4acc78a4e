import { expect, onTestFinished, test } from 'vitest';

import { CrashSite } from '../crash/crash.ts';

test('ssh-key rotate does not wait for a new machine to accept the key that it has removed', {
  timeout: 120_000,
}, async () => {
  const site = new CrashSite();
  onTestFinished(async () => {
    await site.belt(['cluster', 'rm', 'default', '--yes', '--force']);
    site.remove();
  });
  await site.done('create 512mb spare');

  const { code, stderr } = await site.belt(['ssh-key', 'rotate']);

  expect(stderr).not.toContain('may still be booting');
  expect(code).toBe(0);
});
