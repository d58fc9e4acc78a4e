/** Two files on Debian's cloud-init. cloud-init.large.ts has the other shapes, bare images and the failures. */
import { describe, expect, test } from 'vitest';

import { runMainJob, withFirstBootSite } from '../lab/first-boot.ts';
import { nightlyTest } from '../nightly.ts';
import { skipReason } from './stage.ts';

describe.skipIf(skipReason !== null)('machines that boot with a cloud-config', () => {
  nightlyTest("become nodes with the manual's hardened file", () =>
    withFirstBootSite({}, async (site) => {
      await runMainJob(site, { file: 'manual', sshUser: 'ops' });

      const hardening = 'ufw status | head -n 1; sshd -T | grep ^permitrootlogin; fail2ban-client get sshd banned';
      expect((await site.console('web1', hardening)).stdout).toBe('Status: active\npermitrootlogin no\n[]\n');
    }),
  );

  test('become nodes behind nftables', () => withFirstBootSite({}, (site) => runMainJob(site, { file: 'nftables' })));
});
