/** The operator's clock is wrong, and the machines' clocks are right. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';

import { CrashSite } from '../crash/crash.ts';
import { atNight, nightlyTest } from '../nightly.ts';

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;

/** Shifts the time of the CLI, but not of the agents that it starts. */
const shifted = (site, offsetMs, command) => {
  const code = `const now=Date.now;Date.now=()=>now()+${offsetMs}`;
  return site.belt(command.split(' '), {}, ['--import', `data:text/javascript,${code}`]);
};

describe('a running swarm', () => {
  const site = new CrashSite();
  const credentials = () =>
    ['ca.crt', 'operator.crt'].map((file) => readFileSync(path.join(site.folder, '.belt/default', file), 'utf8'));

  async function expectHealthy() {
    const { reachable, problems } = JSON.parse(await site.done('swarm status --json'));
    expect({ reachable, problems: problems.filter(({ severity }) => severity !== 'notice') }).toEqual({
      reachable: 3,
      problems: [],
    });
  }

  beforeAll(async () => {
    await site.done('create 512mb mg[0:2],node[1:3] --region a,b,c');
    await site.done('swarm form 3/3 mg[0:2]');
  });
  afterAll(() => site.end());

  test.each([[3 * HOUR, 'ahead of'], ...atNight([-3 * HOUR, 'behind'], [40 * DAY, 'ahead of'], [-40 * DAY, 'behind'])])(
    'signs nothing with an offset of %d ms',
    async (offsetMs, skew) => {
      const before = credentials();
      for (const command of [
        'certs renew mg[0:2]',
        'certs rotate',
        'certs operator',
        'certs operator alice',
        'cluster export bob.age --to age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p',
        'swarm join mg0 node1',
      ]) {
        const { code, stderr } = await shifted(site, offsetMs, command);
        expect([command, code === 0, stderr]).toEqual([
          command,
          false,
          expect.stringMatching(/This computer's clock is/),
        ]);
        expect(stderr).toContain(skew);
      }
      expect(credentials()).toEqual(before);
      await expectHealthy();
    },
  );

  test('recover and certs ls judge by the time of the managers', async () => {
    const recovered = await shifted(site, 40 * DAY, 'recover --yes');
    expect(recovered).toMatchObject({ code: 0, stdout: expect.stringContaining('Nothing to recover') });
    expect(recovered.stderr).toMatch(/This computer's clock is .* ahead of/);
    expect((await shifted(site, 40 * DAY, 'certs ls')).stdout).not.toContain('expired');
    await expectHealthy();
  });

  test('doctor names a clock by which every certificate has expired', async () => {
    const { stdout, stderr } = await shifted(site, 100 * DAY, 'doctor');
    expect(stdout + stderr).toMatch(/This computer's clock is .* ahead of/);
    expect(stdout + stderr).not.toContain('expired');
  });

  test('a machine that leaves gets a certificate that it can use', async () => {
    await site.done('swarm join mg0 node2');
    expect(await shifted(site, 40 * DAY, 'swarm leave node2 --yes')).toMatchObject({ code: 0 });
    expect(await site.done('bootstrap node2 --dry-run')).not.toContain('certificate');
    await site.done('swarm join mg0 node2');
  });

  test.each([-2 * MINUTE, ...atNight(2 * MINUTE)])('accepts an offset of %d ms', async (offsetMs) => {
    for (const command of ['certs renew mg[0:2]', 'certs operator', 'certs rotate', 'swarm join mg0 node3'])
      expect([command, await shifted(site, offsetMs, command)]).toMatchObject([command, { code: 0 }]);
    await expectHealthy();
  });
});

nightlyTest('a cluster that was created with a clock in the future works once the clock is correct', async () => {
  const site = new CrashSite();
  try {
    await shifted(site, 40 * DAY, 'create 512mb mg0');
    expect((await shifted(site, 40 * DAY, 'swarm init mg0')).stderr).toMatch(/This computer's clock is .* ahead of/);
    await site.done('swarm init mg0');
  } finally {
    await site.end();
  }
});
